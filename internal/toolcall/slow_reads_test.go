package toolcall

import (
	"context"
	"encoding/json/jsontext"
	"fmt"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
)

// slowReader lets something happen in the process while the response to one read is in transit.
type slowReader struct {
	Backend
	countdown atomic.Int64 // the reads until the slow one
	meanwhile func()
}

func (b *slowReader) Reviews(ctx context.Context, f approvals.Filter, c *api.Caller) (api.ReviewList, error) {
	defer b.delay()
	return b.Backend.Reviews(ctx, f, c)
}

func (b *slowReader) Review(ctx context.Context, id string, c *api.Caller) (approvals.Review, error) {
	defer b.delay()
	return b.Backend.Review(ctx, id, c)
}

const readLatency = 10 * time.Millisecond

func (b *slowReader) delay() {
	if b.countdown.Add(-1) == 0 {
		b.meanwhile()
	}
	time.Sleep(readLatency)
}

// forEachSlowRead runs a test once for each of the first reads that follow its call of begin.
func forEachSlowRead(t *testing.T, test func(w *fixture, begin func(meanwhile func()))) {
	for read := int64(1); read <= 20; read++ {
		t.Run(fmt.Sprint("read ", read), func(t *testing.T) {
			withFixture(t, func(w *fixture) {
				reader := &slowReader{}
				w.wrap = func(b Backend) Backend {
					reader.Backend = b
					return reader
				}
				test(w, func(meanwhile func()) {
					reader.meanwhile = meanwhile
					reader.countdown.Store(read)
				})
			})
		})
	}
}

func TestSuccessDuringAReadWithdrawsNothing(t *testing.T) { // [T5]
	forEachSlowRead(t, func(w *fixture, begin func(func())) {
		w.options.ForwardCancel = true
		finished := make(chan struct{})
		finish := sync.OnceFunc(func() { close(finished) })
		w.setTool(func(context.Context, Object) (jsontext.Value, error) {
			<-finished
			return textResult("done"), nil
		})
		first := w.call("waiting", "write", `{"n":1}`).id
		second := w.call("waiting", "write", `{"n":2}`).id
		w.approve(first, second)
		w.advanceTime(3 * time.Minute)
		w.equal("the overdue call", w.review(first).Status, "needs_reconciliation")

		begin(finish)
		w.try("write", `{"n":1}`)
		finish()
		w.advanceTime(time.Minute)
		w.equal("the first call", w.review(first).Status, "succeeded")
		w.equal("the second call", w.review(second).Status, "succeeded")
	})
}

func TestFailureDuringAReadStopsTheQueuedCall(t *testing.T) { // [T5]
	forEachSlowRead(t, func(w *fixture, begin func(func())) {
		w.respond(toolError("the disk is full"), nil)
		first := w.call("waiting", "write", `{"n":1}`).id
		second := w.call("waiting", "write", `{"n":2}`).id
		w.advanceTime(time.Minute)

		w.approve(second)
		begin(func() {
			w.approve(first)
			time.Sleep(1500 * time.Millisecond) // the first call's job polls, and can run the tool
		})
		w.advanceTime(time.Minute)
		if w.callArgs() == `{"n":1} {"n":2}` {
			w.Error("the second call ran after the first one had failed")
		}
	})
}

// resultCounter counts the results that the proxy downloads in lists.
type resultCounter struct {
	Backend
	listed, results atomic.Int64
}

func (b *resultCounter) Reviews(ctx context.Context, f approvals.Filter, c *api.Caller) (api.ReviewList, error) {
	page, err := b.Backend.Reviews(ctx, f, c)
	for _, r := range page.Approvals {
		if r.Status == "succeeded" {
			b.listed.Add(1)
		}
		if r.Result != "" {
			b.results.Add(1)
		}
	}
	return page, err
}

func TestCallDownloadsNoEarlierResults(t *testing.T) {
	withFixture(t, func(w *fixture) {
		counter := &resultCounter{}
		w.wrap = func(b Backend) Backend {
			counter.Backend = b
			return counter
		}
		for n := range 3 {
			w.approve(w.call("waiting", "write", fmt.Sprintf(`{"n":%d}`, n)).id)
			w.advanceTime(time.Minute)
		}
		w.equal("whether a list had a finished call", counter.listed.Load() > 0, true)
		w.equal("the results in lists", counter.results.Load(), int64(0))
	})
}
