// Command rates measures the throughput of one version of Pawl. It also compiles with the baseline.
//
//	rates DSN|URI|sqlite:PATH key|retry|revision|key-and-rule|auto|approver|duplicate
//
// The second argument selects the workload. Each input line has a number of concurrent callers, and a number of
// actions. The command runs them, and prints the actions per second, and each action's allocations and bytes.
package main

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"reflect"
	"runtime"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/mongostore"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
)

type credit struct {
	Account string `json:"account"`
	Amount  string `json:"amount"`
}

func (credit) Kind() string { return "credit.create" }

type billing struct{}

func (billing) Perform(context.Context, pawl.Call[credit]) (pawl.Outcome, error) {
	return pawl.Succeeded("cr_1"), nil
}

func check(err error) {
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

func main() {
	ctx, workload := context.Background(), os.Args[2]
	slog.SetDefault(slog.New(slog.NewTextHandler(os.Stderr, &slog.HandlerOptions{Level: slog.LevelError})))
	store, err := open(ctx, os.Args[1])
	check(err)
	gate, err := pawl.New(ctx, store, nil, pawl.Handle(billing{}))
	check(err)
	var desk *approvals.Desk
	switch workload {
	case "key", "retry", "revision":
	case "key-and-rule":
		_, err = approvals.New(ctx, gate, approvals.Rule{Kind: "other"})
	default:
		desk, err = approvals.New(ctx, gate, approvals.Rule{Kind: credit{}.Kind(), Free: workload == "auto"})
	}
	check(err)
	for {
		var callers, actions int64
		if _, err := fmt.Scan(&callers, &actions); err != nil {
			break
		}
		var before, after runtime.MemStats
		runtime.ReadMemStats(&before)
		begun := time.Now()
		var started atomic.Int64
		var all sync.WaitGroup
		for range callers {
			all.Go(func() {
				for n := started.Add(1); n <= actions; n = started.Add(1) {
					check(runAction(ctx, gate, desk, begun.UnixMicro()+n, workload))
				}
			})
		}
		all.Wait()
		count := float64(actions)
		rate := count / time.Since(begun).Seconds()
		runtime.ReadMemStats(&after)
		fmt.Println(rate, float64(after.Mallocs-before.Mallocs)/count, float64(after.TotalAlloc-before.TotalAlloc)/count)
	}
	_, err = store.Purge(ctx, 1) // as a gate does each minute
	check(errors.Join(err, gate.Close(), store.Close()))
}

// open creates the store unless an earlier process has.
func open(ctx context.Context, url string) (driver.Store, error) {
	if path, isFile := strings.CutPrefix(url, "sqlite:"); isFile {
		if store, err := sqlitestore.Create(ctx, path, nil); err == nil {
			return store, nil
		}
		return sqlitestore.Open(ctx, path, nil)
	}
	if strings.HasPrefix(url, "mongodb:") {
		if store, err := mongostore.Create(ctx, url, nil); err == nil {
			return store, nil
		}
		return mongostore.Open(ctx, url, nil)
	}
	if store, err := pgstore.Create(ctx, url, nil); err == nil {
		return store, nil
	}
	return pgstore.Open(ctx, url, nil)
}

// runAction runs action number n for one of a thousand requesters. If desk is nil, it uses an idempotency key instead
// of requesting approval.
func runAction(ctx context.Context, gate *pawl.Gate, desk *approvals.Desk, n int64, workload string) error {
	if workload == "retry" { // after the first thousand actions, each one is a duplicate
		n %= 1000
	}
	id := fmt.Sprint("ticket-", n)
	r := pawl.Request{
		Under:  pawl.Key(id),
		Caller: pawl.Caller{Principal: fmt.Sprint("requester-", n%1000)},
		Intent: credit{Account: fmt.Sprint("A-", n), Amount: "250.00"},
	}
	if workload == "revision" { // the baseline lacks the field
		reflect.ValueOf(&r).Elem().FieldByName("Revision").SetInt(1)
	}
	if workload == "duplicate" {
		_, err := desk.Ask(ctx, approvals.Request{ID: id + "-duplicate", For: r.Caller, Intent: r.Intent})
		if !errors.Is(err, pawl.ErrPending) {
			return fmt.Errorf("the duplicate isn't pending: %w", err)
		}
	}
	if desk != nil {
		r.Under = pawl.Grant{ID: id}
		_, err := desk.Ask(ctx, approvals.Request{ID: id, For: r.Caller, Intent: r.Intent})
		if errors.Is(err, pawl.ErrPending) {
			err = approve(ctx, desk, id)
		}
		if err != nil {
			return err
		}
	}
	_, err := gate.Execute(ctx, r)
	return err
}

func approve(ctx context.Context, desk *approvals.Desk, id string) error {
	bob := pawl.Caller{Principal: "bob"}
	review, err := desk.Get(ctx, bob, id)
	if err != nil {
		return err
	}
	_, err = desk.Approve(ctx, bob, review.Seen, "")
	return err
}
