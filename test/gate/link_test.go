package gate_test

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// link is a process's connection to the store, into which a test can inject faults.
type link struct {
	driver.Store
	world *world

	killed atomic.Bool  // nothing that the process does has an effect any more
	late   atomic.Int64 // if it isn't zero, Admit returns an error, and its write arrives that much later
	mu     sync.Mutex
	fault  func(call string) fault
}

// fault is what happens to one call.
type fault struct {
	before, after time.Duration // how long the call waits before its write, and before its response
	fail          bool          // it never arrives
	lose          bool          // its response is lost
	reject        error         // the store writes nothing, and returns this error
}

// setFaults makes f choose the fault for each call. Nil disables faults.
func (l *link) setFaults(f func(call string) fault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = f
}

// on injects f into each call of the named store method.
func on(name string, f fault) func(string) fault {
	return func(call string) fault {
		if call == name {
			return f
		}
		return fault{}
	}
}

func (l *link) next(call string) fault {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fault == nil {
		return fault{}
	}
	return l.fault(call)
}

// send makes one store call. As on a real server, the write continues if the caller stops waiting.
func send[T any](
	ctx context.Context, l *link, call string, write func(context.Context) (T, error),
) (none T, err error) {
	lost := driver.Errorf(driver.ErrUnavailable, "the store didn't respond")
	if call == "Admit" {
		lost = driver.Errorf(driver.ErrNotConfirmed, "the store didn't respond")
	}
	f := l.next(call)
	if f.reject != nil {
		return none, f.reject
	}
	if f.fail || l.killed.Load() {
		return none, lost
	}
	type answer struct {
		value T
		err   error
	}
	response := make(chan answer, 1)
	l.world.inFlight.Go(func() {
		time.Sleep(f.before)
		if l.killed.Load() {
			response <- answer{none, lost}
			return
		}
		v, err := write(context.WithoutCancel(ctx))
		time.Sleep(f.after)
		if f.lose || l.killed.Load() {
			v, err = none, lost
		}
		response <- answer{v, err}
	})
	select {
	case a := <-response:
		return a.value, a.err
	case <-ctx.Done():
		return none, lost
	}
}

type admitted struct {
	op    driver.Operation
	fresh bool
}

func (l *link) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	if late := time.Duration(l.late.Load()); late > 0 {
		l.world.inFlight.Go(func() {
			time.Sleep(late)
			_, _, _ = l.Store.Admit(context.WithoutCancel(ctx), n)
		})
		return driver.Operation{}, false, driver.Errorf(driver.ErrNotConfirmed, "the connection was lost")
	}
	a, err := send(ctx, l, "Admit", func(ctx context.Context) (a admitted, err error) {
		a.op, a.fresh, err = l.Store.Admit(ctx, n)
		return a, err
	})
	return a.op, a.fresh, err
}

func (l *link) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	return send(ctx, l, "Find", func(ctx context.Context) (driver.Known, error) { return l.Store.Find(ctx, id) })
}

func (l *link) Issue(ctx context.Context, i driver.Issuance) (driver.Known, error) {
	return send(ctx, l, "Issue", func(ctx context.Context) (driver.Known, error) { return l.Store.Issue(ctx, i) })
}

func (l *link) Revoke(ctx context.Context, r driver.Revocation) (bool, error) {
	return send(ctx, l, "Revoke", func(ctx context.Context) (bool, error) { return l.Store.Revoke(ctx, r) })
}

func (l *link) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	_, err := send(ctx, l, "Change", func(ctx context.Context) (bool, error) {
		err := l.Store.Change(ctx, id, decide)
		l.world.compare(id.String())
		return true, err
	})
	return err
}

func (l *link) Report(ctx context.Context, r driver.Report) (bool, error) {
	return send(ctx, l, "Report", func(ctx context.Context) (bool, error) {
		ok, err := l.Store.(driver.Reporter).Report(ctx, r)
		l.world.compare(r.ID.String())
		return ok, err
	})
}

func (l *link) TakeOver(ctx context.Context, s driver.Stalled, decide driver.Decision) ([]driver.Operation, error) {
	return send(ctx, l, "TakeOver", func(ctx context.Context) ([]driver.Operation, error) {
		return l.Store.TakeOver(ctx, s, decide)
	})
}
