package core_test

import (
	"context"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestWorkerWithAFullBatchWakesOneHelper(t *testing.T) { // [Q18]
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, approvals.Rule{Free: true})
		b.submit("", 0, 3)
		b.clock.Advance(time.Minute)
		server := b.newServer()
		defer server.Close()
		kinds := []string{ticket{}.Kind()}

		ctx, cancel := context.WithCancel(t.Context())
		var idle sync.WaitGroup
		defer idle.Wait()
		defer cancel()
		var helpers, others atomic.Int32
		await := func(kinds []string, woken *atomic.Int32) {
			if must.Value(server.AwaitTasks(ctx, kinds, nil)) {
				woken.Add(1)
			}
		}
		for range 3 {
			idle.Go(func() { await(kinds, &helpers) })
			idle.Go(func() { await([]string{"other.kind"}, &others) })
		}
		// No time passes, so only the polls below can wake a worker. The second one finds less than its limit.
		for _, batch := range []int{2, 1} {
			synctest.Wait()
			tasks := must.Value(server.RecoverTasks(ctx, kinds, "worker", 2))
			synctest.Wait()
			if len(tasks) != batch || helpers.Load() != 1 || others.Load() != 0 {
				t.Errorf("after a poll with %d tasks, %d workers of the kind and %d others are awake; want 1 and 0",
					len(tasks), helpers.Load(), others.Load())
			}
		}
	})
}

// Idle workers are listed under the zero ID, which a caller can also wait for.
func TestIdleWorkerIsWokenForRecoveryBesideAWaiterForTheZeroID(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := newBacklog(t, approvals.Rule{Free: true})
		server := b.newServer()
		defer server.Close()
		defer server.NewWaiter(driver.OperationID{}).Close()
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		defer cancel()
		if !must.Value(server.AwaitTasks(ctx, []string{ticket{}.Kind()}, nil)) {
			t.Error("the worker never looks for stalled operations")
		}
	})
}
