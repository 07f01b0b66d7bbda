package core_test

import (
	"context"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// storeConn is a process's connection to the store, into which a test can inject faults.
type storeConn struct {
	driver.Store
	fixture *fixture

	killed     atomic.Bool  // nothing that the process does has an effect any more
	admitDelay atomic.Int64 // if it isn't zero, Admit returns an error, and its write arrives that much later
	mu         sync.Mutex
	fault      func(call string) fault
}

// fault is what happens to one call.
type fault struct {
	before, after time.Duration // how long the call waits before its write, and before its response
	fail          bool          // it never arrives
	lose          bool          // its response is lost
	reject        error         // the store writes nothing, and returns this error
}

// setFaults makes f choose the fault for each call. Nil disables faults.
func (l *storeConn) setFaults(f func(call string) fault) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.fault = f
}

// faultOn injects f into each call of the named store method.
func faultOn(name string, f fault) func(string) fault {
	return func(call string) fault {
		if call == name {
			return f
		}
		return fault{}
	}
}

func (l *storeConn) next(call string) fault {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.fault == nil {
		return fault{}
	}
	return l.fault(call)
}

// send makes one store call. As on a real server, the write continues if the caller stops waiting.
func send[T any](
	ctx context.Context, l *storeConn, call string, write func(context.Context) (T, error),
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
	l.fixture.inFlight.Go(func() {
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

func (l *storeConn) Admit(ctx context.Context, n driver.NewOperation) (driver.Operation, bool, error) {
	if late := time.Duration(l.admitDelay.Load()); late > 0 {
		l.fixture.inFlight.Go(func() {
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

func (l *storeConn) Find(ctx context.Context, id driver.OperationID) (driver.Known, error) {
	return send(ctx, l, "Find", func(ctx context.Context) (driver.Known, error) { return l.Store.Find(ctx, id) })
}

func (l *storeConn) Issue(ctx context.Context, i driver.Issuance) (driver.Known, error) {
	return send(ctx, l, "Issue", func(ctx context.Context) (driver.Known, error) { return l.Store.Issue(ctx, i) })
}

func (l *storeConn) Revoke(ctx context.Context, r driver.Revocation) (bool, error) {
	return send(ctx, l, "Revoke", func(ctx context.Context) (bool, error) { return l.Store.Revoke(ctx, r) })
}

func (l *storeConn) Change(ctx context.Context, id driver.OperationID, decide driver.Decision) error {
	_, err := send(ctx, l, "Change", func(ctx context.Context) (bool, error) {
		err := l.Store.Change(ctx, id, decide)
		l.fixture.checkInvariants(id.String())
		return true, err
	})
	return err
}

func (l *storeConn) Report(ctx context.Context, r driver.Report) (bool, error) {
	return send(ctx, l, "Report", func(ctx context.Context) (bool, error) {
		ok, err := l.Store.Report(ctx, r)
		l.fixture.checkInvariants(r.ID.String())
		return ok, err
	})
}

func (l *storeConn) TakeOver(
	ctx context.Context, s driver.Stalled, decide driver.Decision,
) ([]driver.Operation, error) {
	return send(ctx, l, "TakeOver", func(ctx context.Context) ([]driver.Operation, error) {
		return l.Store.TakeOver(ctx, s, decide)
	})
}
