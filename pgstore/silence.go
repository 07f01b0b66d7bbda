package pgstore

import (
	"context"
	"errors"
	"net"
	"sync"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/jackc/pgx/v5/pgconn"
	"github.com/jackc/pgx/v5/pgproto3"
	"github.com/jackc/pgx/v5/pgxpool"

	"github.com/pawl-go/pawl/internal/wait"
)

// lookout gives up a host that has vanished, as soon as the connection string leads to a primary at another address.
// Such a host closes no connection, so calls and new connections would wait for it until their time limits.
// It decides nothing about a request: on a connection that it closes, the response is lost.
type lookout struct {
	config *pgxpool.Config // with the dial function that isn't watched

	mu     sync.Mutex
	conns  map[*link]uint64  // with their steps at the last look
	silent map[endpoint]bool // true: a dial was refused since the last look
}

type endpoint struct{ network, address string }

const (
	lookEvery   = 400 * time.Millisecond
	silentAfter = time.Second
)

var errSilent = errors.New("the host doesn't respond")

func (e endpoint) refusal() error { return &net.OpError{Op: "dial", Net: e.network, Err: errSilent} }

// newLookout watches the connections that config makes from now on.
func newLookout(config *pgxpool.Config) *lookout {
	l := &lookout{config: config.Copy(), conns: map[*link]uint64{}, silent: map[endpoint]bool{}}
	config.ConnConfig.DialFunc = l.dial
	return l
}

// link is a connection, or the attempt to make one.
type link struct {
	net.Conn
	lookout *lookout
	to      endpoint
	steps   atomic.Uint64 // odd while it waits for the host
	abort   func()        // guarded by lookout.mu
}

func (c *link) Read(b []byte) (int, error) {
	c.steps.Add(1)
	defer c.steps.Add(1)
	return c.Conn.Read(b)
}

func (c *link) Close() error {
	c.lookout.mu.Lock()
	delete(c.lookout.conns, c)
	c.lookout.mu.Unlock()
	return c.Conn.Close()
}

func (l *lookout) dial(ctx context.Context, network, address string) (_ net.Conn, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	c := &link{lookout: l, to: endpoint{network, address}, abort: func() { cancel(errSilent) }}
	if !l.add(c) {
		return nil, c.to.refusal()
	}
	c.steps.Add(1)
	c.Conn, err = l.config.ConnConfig.DialFunc(ctx, network, address)
	c.steps.Add(1)
	l.mu.Lock()
	defer l.mu.Unlock()
	if err != nil {
		delete(l.conns, c)
		if errors.Is(context.Cause(ctx), errSilent) { // "canceled" would blame the caller
			err = c.to.refusal()
		}
		return nil, err
	}
	c.abort = func() { _ = c.Conn.Close() }
	return c, nil
}

// add watches a connection, unless its host was given up.
func (l *lookout) add(c *link) bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	if _, silent := l.silent[c.to]; silent {
		l.silent[c.to] = true
		return false
	}
	l.conns[c] = 0
	return true
}

// start watches until stop is called.
func (l *lookout) start() (stop func()) {
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() {
		for wait.Sleep(ctx, lookEvery) {
			l.look(ctx)
		}
	})
	return func() { cancel(); running.Wait() }
}

// look examines each host for which a connection waits. A host that still responds keeps its connections: they can wait
// for a lock, and both addresses can lead to the same server.
func (l *lookout) look(ctx context.Context) {
	for e, givenUp := range l.suspects() {
		if !givenUp && !l.primaryBesides(ctx, e) {
			continue
		}
		silent := l.isSilent(ctx, e)
		if ctx.Err() != nil {
			return
		}
		l.mu.Lock()
		delete(l.silent, e)
		if silent {
			l.silent[e] = false
			for c := range l.conns {
				if c.to == e {
					c.abort()
				}
			}
		}
		l.mu.Unlock()
	}
}

// suspects returns the hosts for which a connection has waited since the last look. With true, it also returns the
// hosts that were given up and are wanted again.
func (l *lookout) suspects() map[endpoint]bool {
	l.mu.Lock()
	defer l.mu.Unlock()
	found := map[endpoint]bool{}
	for c, before := range l.conns {
		if l.conns[c] = c.steps.Load(); l.conns[c] == before && before%2 == 1 {
			found[c.to] = false
		}
	}
	for e, wanted := range l.silent {
		if wanted {
			found[e] = true
		}
	}
	return found
}

// primaryBesides reports whether a primary is at another address. It resolves names again. If there is no other
// address, it connects to nothing.
func (l *lookout) primaryBesides(ctx context.Context, e endpoint) bool {
	c := l.config.ConnConfig.Copy()
	c.ConnectTimeout = 2 * silentAfter
	try := func(dial pgconn.DialFunc) bool {
		c.DialFunc = func(ctx context.Context, network, address string) (net.Conn, error) {
			if e == (endpoint{network, address}) {
				return nil, e.refusal()
			}
			return dial(ctx, network, address)
		}
		conn, err := pgconn.ConnectConfig(ctx, &c.Config)
		if err == nil {
			_ = conn.Close(ctx)
		}
		return err == nil
	}
	another := false // A new password can be expensive, so the first try only lists the addresses.
	try(func(context.Context, string, string) (net.Conn, error) { another = true; return nil, errSilent })
	return another && (l.config.BeforeConnect == nil || l.config.BeforeConnect(ctx, c) == nil) && try(l.dial)
}

// isSilent reports whether a host gives no response, not even an error, to the first message of a connection.
func (l *lookout) isSilent(ctx context.Context, e endpoint) bool {
	ctx, cancel := context.WithTimeout(ctx, silentAfter)
	defer cancel()
	conn, err := l.config.ConnConfig.DialFunc(ctx, e.network, e.address)
	if err != nil { // A pooler that shuts down refuses new connections, and still serves the others.
		timeout, ok := errors.AsType[net.Error](err)
		return ok && timeout.Timeout() || errors.Is(err, syscall.EHOSTUNREACH) || errors.Is(err, syscall.ENETUNREACH) || errors.Is(err, syscall.EHOSTDOWN)
	}
	defer conn.Close()
	defer context.AfterFunc(ctx, func() { _ = conn.Close() })()
	hello, _ := (&pgproto3.SSLRequest{}).Encode(nil)
	_, _ = conn.Write(hello)
	_, err = conn.Read(hello[:1])
	return err != nil && ctx.Err() != nil
}
