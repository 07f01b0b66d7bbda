package sdk

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"os"
	"os/signal"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

const subprocessEnvVar = "PAWL_TEST_AS_PROGRAM"

func TestMain(m *testing.M) {
	if os.Getenv(subprocessEnvVar) != "" {
		(&goProgram{}).run()
		return
	}
	os.Exit(pgtest.Main(m))
}

// goProgram is the Go equivalent of programs/program.py. It converts the Go client's results to the packages' statuses.
type goProgram struct {
	replies, cancels, clients, opened sync.Map

	mu    sync.Mutex
	calls int
}

func (g *goProgram) run() {
	for lines := json.NewDecoder(os.Stdin); ; {
		var c command
		if lines.Decode(&c) != nil {
			return
		}
		if reply, ok := g.replies.Load(c.Reply); ok {
			reply.(chan command) <- c
			continue
		}
		if cancel, ok := g.cancels.Load(c.Cancel); ok {
			cancel.(context.CancelFunc)()
			continue
		}
		ctx, cancel := context.WithCancel(context.Background())
		g.cancels.Store(c.Number, cancel)
		go func() {
			m := g.runCommand(ctx, c)
			m.Number = c.Number
			g.write(m)
		}()
	}
}

func (g *goProgram) write(m message) {
	g.mu.Lock()
	defer g.mu.Unlock()
	_ = json.NewEncoder(os.Stdout).Encode(m)
}

func (g *goProgram) open(c command, passive bool) message {
	var handlers []pawl.Handler
	for _, kind := range c.Kinds {
		h := goHandler{program: g, kind: kind, idempotent: c.Idempotent}
		if c.Fields != nil {
			handlers = append(handlers, typedHandlerFor(h, c.Fields))
		} else if c.Find {
			handlers = append(handlers, pawl.Handle[pawl.Intent](goFinder{h}))
		} else {
			handlers = append(handlers, pawl.Handle[pawl.Intent](h))
		}
	}
	options := &client.Options{Passive: passive, Concurrency: c.Concurrency}
	opened, err := client.Open(c.Server, c.Token, options, handlers...)
	g.clients.Store(c.Client, opened)
	g.opened.Store(c.Client, c)
	return failure(err)
}

func (g *goProgram) runCommand(ctx context.Context, c command) message {
	switch c.Do {
	case "open":
		return g.open(c, true)
	case "worker", "work": // a Go client has a worker from its start, or never
		opened, _ := g.opened.Load(c.Client)
		if c.Do == "work" {
			g.closeOnSignal(c.Client)
		}
		reopen := opened.(command)
		reopen.Concurrency = c.Concurrency
		return g.open(reopen, false)
	}
	gate := g.client(c.Client)
	switch c.Do {
	case "recover":
		return failure(gate.Recover(ctx))
	case "close":
		return failure(gate.Close())
	}
	return request(ctx, gate, c)
}

func (g *goProgram) client(name string) *client.Client {
	found, _ := g.clients.Load(name)
	return found.(*client.Client)
}

func (g *goProgram) closeOnSignal(name string) {
	signals := make(chan os.Signal, 1)
	signal.Notify(signals, syscall.SIGTERM)
	go func() {
		<-signals
		os.Exit(driver.ExitCode(g.client(name).Close()))
	}()
}

func request(ctx context.Context, gate *client.Client, c command) message {
	caller := pawl.Caller{Principal: c.User, Tenant: c.Tenant}
	maxWait := time.Duration(c.Wait) * time.Second
	r := pawl.Request{Under: pawl.Grant{Tenant: c.Tenant, ID: c.ID}, Caller: caller}
	switch c.Do {
	case "withdraw":
		_, err := gate.Withdraw(ctx, caller, c.ID, "")
		if driver.ReasonOf(err) == "used" {
			return result(gate.Status(ctx, r))
		}
		return message{Status: "refused", Error: failure(err).Error}
	case "status":
		review, err := gate.Review(ctx, caller, c.ID)
		switch {
		case errors.Is(err, pawl.ErrNotFound):
			r.Under = pawl.Key(c.ID)
		case review.Status == "waiting" || review.Status == "approved":
			return message{Status: "waiting"}
		}
		return result(gate.Status(ctx, r))
	case "once":
		r.Under = pawl.Key(c.ID)
		r.Intent = intentOf(c.Kind, c.Details)
	case "ask":
		_, err := gate.Ask(ctx, approvals.Request{
			ID: c.ID, For: caller, Intent: intentOf(c.Kind, c.Details), Wait: maxWait,
		})
		if errors.Is(err, pawl.ErrPending) {
			return message{Status: "waiting"}
		}
		if driver.ReasonOf(err) == "used_as_key" {
			return result(gate.Status(ctx, pawl.Request{Under: pawl.Key(c.ID), Caller: caller}))
		}
		if err != nil {
			return result(pawl.Operation{}, err)
		}
	}
	op, err := gate.Execute(ctx, r)
	if errors.Is(err, pawl.ErrPending) && maxWait > 0 {
		ctx, cancel := context.WithTimeout(ctx, maxWait)
		defer cancel()
		op, err = gate.Wait(ctx, r)
	}
	return result(op, err)
}

func intentOf(kind string, d details) pawl.Intent {
	text, _ := json.Marshal(d)
	intent, _ := pawl.NewIntent(kind, text) // the scenarios have valid details
	return intent
}

func result(op pawl.Operation, err error) message {
	switch {
	case err == nil:
		m := message{Status: "done"}
		if op.Result != "" && json.Unmarshal([]byte(op.Result), &m.Value) != nil {
			m.Value = op.Result
		}
		return m
	case errors.Is(err, pawl.ErrFailed), driver.ReasonOf(err) == "revoked", errors.Is(err, pawl.ErrExpired):
		return message{Status: "refused", Text: cmp.Or(op.Reason, err.Error())}
	case errors.Is(err, pawl.ErrPending) && op.Status == pawl.StatusAdmitted && op.Reason != "":
		return message{Status: "waiting", Text: err.Error()}
	case errors.Is(err, pawl.ErrPending):
		return message{Status: "unknown"}
	case errors.Is(err, pawl.ErrNotFound):
		return message{}
	}
	return failure(err)
}

func failure(err error) message {
	if err == nil {
		return message{}
	}
	classes := map[driver.Class]string{
		driver.ErrUnavailable:   "Unavailable",
		driver.ErrNotConfirmed:  "Unavailable",
		driver.ErrInvalid:       "Invalid",
		driver.ErrKeyReused:     "Reused",
		driver.ErrRefused:       "NotAllowed",
		driver.ErrMisconfigured: "Misconfigured",
	}
	return message{Error: cmp.Or(classes[driver.ClassOf(err)], "PawlError"), Text: err.Error()}
}

type goHandler struct {
	program    *goProgram
	kind       string
	idempotent bool
}

func (h goHandler) Kind() string { return h.kind }

func (h goHandler) Timings() timings.Kind {
	if !h.idempotent {
		return timings.Kind{}
	}
	return timings.Kind{Provider: timings.Provider{
		AtomicKeys: true, SameParameters: true, KeepsKeysFor: 24 * time.Hour, ClockDifference: time.Minute,
	}}
}

func (h goHandler) askProvider(function string, call pawl.Call[pawl.Intent]) command {
	g := h.program
	m := message{
		Function: function, Kind: h.kind, Key: call.OperationID,
		User: call.Caller.Principal, Tenant: call.Caller.Tenant,
	}
	text, _ := json.Marshal(call.Intent)
	_ = json.Unmarshal(text, &m.Details)
	g.mu.Lock()
	g.calls++
	m.Call = g.calls
	g.mu.Unlock()
	reply := make(chan command, 1)
	g.replies.Store(m.Call, reply)
	g.write(m)
	return <-reply
}

func (h goHandler) Perform(_ context.Context, call pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
	switch reply := h.askProvider("perform", call); reply.Do {
	case "refuse":
		return pawl.Failed(reply.Reason), nil
	case "not send":
		return pawl.NotSent(reply.Reason), nil
	case "fail":
		return pawl.Outcome{}, errors.New(reply.Reason)
	case "pend":
		return pawl.Pending(reply.Reason), nil
	case "return no JSON":
		return pawl.Succeeded(make(chan int)), nil
	default:
		return pawl.Succeeded(reply.Value), nil
	}
}

type goFinder struct{ goHandler }

func (h goFinder) Find(_ context.Context, call pawl.Call[pawl.Intent]) (pawl.Intent, pawl.Outcome, error) {
	reply := h.askProvider("find", call)
	record, _ := reply.Value.(details)
	failedID, _ := record["failed_id"].(string)
	switch {
	case failedID != "":
		return intentOf(h.kind, reply.Details), pawl.FailedRecord(failedID, "declined"), nil
	case reply.Do == "fail" || reply.Do == "refuse":
		return nil, pawl.Outcome{}, errors.New(reply.Reason)
	case reply.Do == "pend":
		return nil, pawl.Pending(reply.Reason), nil
	case reply.Do == "try later":
		return nil, pawl.TryLater(reply.Reason, 0), nil
	case reply.Status == "unknown":
		return nil, pawl.Outcome{}, nil
	case reply.Status == "refused":
		return intentOf(h.kind, reply.Details), pawl.Failed(reply.Reason), nil
	case reply.Status == "done":
		return intentOf(h.kind, reply.Details), pawl.Succeeded(reply.Value), nil
	case reply.Value == nil:
		return nil, pawl.Absent(), nil
	case len(record) == 0:
		return nil, pawl.Outcome{}, errors.New("the provider's response has no record")
	}
	return intentOf(h.kind, details{"order": record["order"], "amount": record["amount"]}), pawl.Succeeded(record), nil
}
