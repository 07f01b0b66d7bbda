package bench

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http/httptest"
	"sync"
	"testing"
	"time"

	"github.com/dbos-inc/dbos-transact-golang/dbos"
	"github.com/jackc/pgx/v5"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/opentest"
	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/service"
)

// approvalInstance accepts approval requests and decisions, and runs the approved actions.
type approvalInstance struct {
	gate *pawl.Gate
	desk *approvals.Desk
}

type billing struct{}

func (billing) Perform(context.Context, pawl.Call[bench.Credit]) (pawl.Outcome, error) {
	return pawl.Succeeded(callProvider()), nil
}

// askedKey names the function in a context that is called when its request is stored.
type askedKey struct{}

func openStore(tb testing.TB, dsn string) *pgstore.Store {
	s, err := opentest.OpenOrCreate(tb.Context(), pgstore.Open, pgstore.Create, dsn,
		&pgstore.Options{Logger: bench.WarningLogger()})
	must.Succeed(tb, err)
	tb.Cleanup(func() { _ = s.Close() })
	return s
}

func newApprovalInstance(tb testing.TB, s driver.Store) approvalInstance {
	onEvent := func(ctx context.Context, e pawl.Event) {
		if asked, ok := ctx.Value(askedKey{}).(func()); ok && e.Type == "asked" {
			asked()
		}
	}
	gate, err := pawl.New(tb.Context(), s,
		&pawl.Config{Logger: bench.WarningLogger(), OnEvent: onEvent}, pawl.Handle(billing{}))
	must.Succeed(tb, err)
	tb.Cleanup(func() { _ = gate.Close() })
	desk, err := approvals.New(tb.Context(), gate, approvals.Rule{Kind: bench.NewCredit().Kind()})
	must.Succeed(tb, err)
	return approvalInstance{gate: gate, desk: desk}
}

// creditOf returns the credit number n. Each is another action.
func creditOf(n int) bench.Credit {
	return bench.Credit{Account: fmt.Sprint("A-", n), Amount: "250.00"}
}

// requestOf returns the request number n, from one of a thousand requesters.
func requestOf(n int) approvals.Request {
	requester := pawl.Caller{Principal: fmt.Sprint("asker-", n%1000)}
	return approvals.Request{ID: keyOf(n), For: requester, Intent: creditOf(n), Wait: 5 * time.Minute}
}

// approve reads a request and approves it.
func (o approvalInstance) approve(ctx context.Context, n int) error {
	bob := pawl.Caller{Principal: "bob"}
	r, err := o.desk.Get(ctx, bob, keyOf(n))
	if err == nil {
		_, err = o.desk.Approve(ctx, bob, r.Seen, "")
	}
	return err
}

// askAnswerRun has a waiting requester, and an approver who reads the request as soon as it is stored.
func askAnswerRun(tb testing.TB, dsn string) *bench.Workload {
	o := newApprovalInstance(tb, openStore(tb, dsn))
	return &bench.Workload{Do: func(ctx context.Context, n int) error {
		var approving sync.WaitGroup
		var approveErr error
		asked := func() { approving.Go(func() { approveErr = o.approve(ctx, n) }) }
		r := requestOf(n)
		grant, err := o.desk.Ask(context.WithValue(ctx, askedKey{}, asked), r)
		if err == nil {
			_, err = o.gate.Execute(ctx, pawl.Request{Under: grant, Caller: r.For, Intent: r.Intent})
		}
		approving.Wait()
		return errors.Join(approveErr, err)
	}}
}

// dbosMessages has a workflow that waits for a message and then runs one step. The approver reads nothing, and sends
// the message as soon as the workflow is stored.
func dbosMessages(tb testing.TB, dsn string) *bench.Workload {
	config := dbos.Config{AppName: "bench", SystemDBPool: connect(tb, dsn), Logger: bench.WarningLogger()}
	root, err := dbos.NewContext(context.WithoutCancel(tb.Context()), config)
	must.Succeed(tb, err)
	workflow := func(ctx dbos.Context, _ bench.Credit) (string, error) {
		answer, err := dbos.Recv[string](ctx, "answer", time.Minute)
		if err != nil || answer != "yes" {
			return "", fmt.Errorf("the answer is %q: %w", answer, err)
		}
		return dbos.RunAsStep(ctx, func(context.Context) (string, error) { return callProvider(), nil })
	}
	dbos.RegisterWorkflow(root, workflow)
	must.Succeed(tb, dbos.Launch(root))
	tb.Cleanup(func() { _ = dbos.Shutdown(root, 10*time.Second) })
	return &bench.Workload{Name: "DBOS Transact, with a message", Do: func(_ context.Context, n int) error {
		handle, err := dbos.RunWorkflow(root, workflow, creditOf(n), dbos.WithWorkflowID(keyOf(n)))
		if err != nil {
			return err
		}
		if err := dbos.Send(root, keyOf(n), "yes", "answer"); err != nil {
			return err
		}
		_, err = handle.GetResult()
		return err
	}}
}

func approvalGroup(tb testing.TB, server *pgtest.Server) *group {
	pooled := server.Pooler(tb, server.Database(tb), "default_pool_size = 64") + "&pool_max_conns=64"
	return &group{subjects: []*bench.Workload{
		dbosMessages(tb, database(tb, server)),
		withName("Pawl", askAnswerRun(tb, database(tb, server))),
		withName("Pawl, behind PgBouncer", askAnswerRun(tb, pooled)),
	}}
}

// BenchmarkAskAnswerRun compares the whole way from a request to its outcome. With -short, it only prints the table.
func BenchmarkAskAnswerRun(b *testing.B) {
	const passes = 15
	g := approvalGroup(b, startPostgres(b))
	for _, s := range g.subjects { // as in a server that has run for a while, with its connections
		must.Succeed(b, bench.Each(b.Context(), -10_000, 0, s.Do))
	}
	for _, n := range callerCounts() {
		progress("ask, answer, run, callers: %d", n)
		slice := 200*time.Millisecond + time.Duration(n)*2*time.Millisecond // longer than most operations take
		results := make([]bench.Result, len(g.subjects))
		for range passes {
			must.Succeed(b, bench.RunPass(b.Context(), g.subjects, results, n, slice))
		}
		g.results = append(g.results, results)
	}
	publish(b, "ask, answer, run", g.table())
}

func publish(b *testing.B, name string, lines []string) {
	printLines(lines)
	if !testing.Short() {
		writeSection(b, name, lines...)
	}
}

// askFunc requests approval from an instance.
type askFunc func(context.Context, approvals.Request) (pawl.Grant, error)

// waitMethod is a row of BenchmarkWaiters.
type waitMethod struct {
	name   string
	pooled bool
	period time.Duration // how long requesters keep arriving, and then how long round trips are counted
	open   func(tb testing.TB, s *pgstore.Store) askFunc
}

func waitMethods() []waitMethod {
	library := func(tb testing.TB, s *pgstore.Store) askFunc { return newApprovalInstance(tb, s).desk.Ask }
	return []waitMethod{
		{name: "The library", period: 3 * time.Second, open: library},
		{name: "The library, behind PgBouncer", pooled: true, period: 3 * time.Second, open: library},
		{name: "The Go client, over HTTP", period: 25 * time.Second, open: overHTTP}, // so that each long poll is renewed once
	}
}

func overHTTP(tb testing.TB, s *pgstore.Store) askFunc {
	const token = "token-0123456789abcdef"
	o := newApprovalInstance(tb, s)
	tokens := service.Tokens{service.HashToken(token): {Rights: []service.Right{service.Execute, service.OnBehalf}}}
	api, err := service.New(tb.Context(), o.gate, tokens.Authenticate,
		&service.Options{Approvals: o.desk, Logger: bench.WarningLogger()})
	must.Succeed(tb, err)
	server := httptest.NewServer(api)
	tb.Cleanup(server.Close)
	tb.Cleanup(api.Stop)
	c, err := client.Open(server.URL, token, &client.Options{Logger: bench.WarningLogger()})
	must.Succeed(tb, err)
	tb.Cleanup(func() { _ = c.Close() })
	return c.Ask
}

// measure sends requesters to two instances, counts the round trips of both while all requesters wait, and then
// approves some requests on a third instance.
func (way waitMethod) measure(tb testing.TB, server *pgtest.Server, requesters, answers int) string {
	dsn := server.Database(tb)
	third := newApprovalInstance(tb, openStore(tb, dsn))
	if way.pooled {
		dsn = server.Pooler(tb, dsn)
	}
	config, err := pgx.ParseConfig(dsn)
	must.Succeed(tb, err)
	w := newCountingProxy(tb, config.Host)
	dsn = pgtest.EditDSN(dsn, "", "host="+w.dir)
	instances := []askFunc{way.open(tb, openStore(tb, dsn)), way.open(tb, openStore(tb, dsn))}

	perSecond := func(period time.Duration) float64 {
		time.Sleep(2 * time.Second) // the first delays are shorter
		before := w.trips.Load()
		time.Sleep(period)
		return float64(w.trips.Load()-before) / period.Seconds()
	}
	idle := perSecond(4 * time.Second)

	ctx, cancel := context.WithCancel(tb.Context())
	var asking sync.WaitGroup
	defer asking.Wait()
	defer cancel()
	results := make([]chan error, requesters)
	for n := range requesters {
		results[n] = make(chan error, 1)
		asking.Go(func() {
			_, err := instances[n%2](ctx, requestOf(n))
			results[n] <- err
		})
		time.Sleep(way.period / time.Duration(requesters))
	}
	for stored := 0; stored < requesters; time.Sleep(10 * time.Millisecond) {
		for _, result := range results {
			if len(result) > 0 {
				tb.Fatalf("an asker has stopped waiting: %v", <-result)
			}
		}
		stored, _, err = third.gate.Store().CountWaiting(ctx)
		must.Succeed(tb, err)
	}
	waiting := perSecond(way.period)

	delays := make([]time.Duration, answers)
	failures := make([]error, answers)
	var receivers sync.WaitGroup
	for n := range answers {
		time.Sleep(rand.N(50 * time.Millisecond))
		must.Succeed(tb, third.approve(ctx, n))
		approved := time.Now()
		receivers.Go(func() {
			failures[n] = <-results[n]
			delays[n] = time.Since(approved)
			if failures[n] == nil { // otherwise, the instances would start it while they close
				_, failures[n] = third.gate.Execute(ctx,
					pawl.Request{Under: pawl.Grant{ID: keyOf(n)}, Caller: requestOf(n).For})
			}
		})
	}
	receivers.Wait()
	must.Succeed(tb, errors.Join(failures...))
	return fmt.Sprintf("| %s | %.0f | %.0f | %.2f s | %.2f s |",
		way.name, idle, waiting, bench.Quantile(delays, 0.5).Seconds(), bench.Quantile(delays, 1).Seconds())
}

// TestApprovalSubjectsRun runs each way from a request to its outcome a few times. It checks no times.
func TestApprovalSubjectsRun(t *testing.T) {
	server := startPostgres(t)
	for _, s := range approvalGroup(t, server).subjects {
		must.Succeed(t, bench.Each(t.Context(), 0, 4, s.Do))
	}
}

// BenchmarkWaiters measures the load of 500 waiting requesters, and how soon they see an approval. With -short, it only
// prints the table.
func BenchmarkWaiters(b *testing.B) {
	server := startPostgres(b)
	lines := []string{
		"| | round trips per second, without requesters | with 500 requesters | median delay until an approval is seen | maximum |",
		"|---|---|---|---|---|",
	}
	for _, way := range waitMethods() {
		b.Run(way.name, func(b *testing.B) { // so that its instances end before the next ones start
			lines = append(lines, way.measure(b, server, 500, 80))
		})
	}
	printLines(lines)
}
