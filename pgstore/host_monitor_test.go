package pgstore

import (
	"context"
	"fmt"
	"net"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"time"

	"github.com/jackc/pgx/v5/pgconn"

	"github.com/pawl-go/pawl/internal/testkit/pgtest"
	"github.com/pawl-go/pawl/timings"
)

// twoHosts are two addresses of one server. No time limit of the store ends a wait for the first one.
type twoHosts struct {
	*fixture
	first, second pgtest.Network
	vanished      atomic.Bool // the first one
	options       Options
}

func newTwoHosts(t *testing.T, acceptsConnections bool) *twoHosts {
	socket := mustParseDSN(t, pgtest.SharedServer(t, pgtest.NewestVersion(t)).Database(t))
	kind, path := pgconn.NetworkAddress(socket.Host, socket.Port)
	h := &twoHosts{
		fixture: &fixture{
			schema: "pawl",
			dsn: "postgres://postgres@/" + socket.Database +
				"?host=/first,/second&connect_timeout=3600&pool_max_conns=1",
		},
	}
	h.options.Timings = timings.Timings{AdmissionBound: time.Hour, StoreCallTimeout: time.Hour}
	h.options.dial = func(ctx context.Context, _, address string) (net.Conn, error) {
		switch {
		case strings.HasPrefix(address, "/second"):
			return h.second.Dial(ctx, kind, path)
		case h.vanished.Load() && acceptsConnections: // as a proxy before the host does
			defer h.first.DropTraffic()
		case h.vanished.Load():
			<-ctx.Done()
			return nil, ctx.Err()
		}
		return h.first.Dial(ctx, kind, path)
	}
	return h
}

func TestUnresponsiveHostIsAbandonedForNewPrimary(t *testing.T) {
	for _, accepts := range []bool{false, true} {
		t.Run(fmt.Sprint("accepts connections: ", accepts), func(t *testing.T) {
			t.Parallel()
			h := newTwoHosts(t, accepts)
			s := h.open(t, h.options)
			defer h.first.SetDown(true) // so that Close doesn't wait
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			admit := func(when string) {
				for ok := false; !ok; time.Sleep(10 * time.Millisecond) {
					if _, ok, _ = s.Admit(ctx, keyedOp(s)); ctx.Err() != nil {
						t.Fatal("the store admits nothing", when)
					}
				}
			}
			admit("at first")
			h.vanished.Store(true)
			h.first.DropTraffic()
			admit("after the host vanished")
			h.open(t, h.options)
			h.vanished.Store(false)
			h.second.SetDown(true)
			admit("after the host came back")
		})
	}
}

// TestHostIsKept: the store keeps a host that responds, and a silent host if there is no other primary.
func TestHostIsKept(t *testing.T) {
	for _, alone := range []bool{false, true} {
		h := newTwoHosts(t, false)
		if !alone { // The host responds immediately, however busy the machine is.
			dial := h.options.dial
			h.options.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
				if h.vanished.Load() && strings.HasPrefix(address, "/first") {
					return nil, syscall.ECONNREFUSED
				}
				return dial(ctx, network, address)
			}
		}
		s := h.open(t, h.options)
		mustAdmit(t, s, keyedOp(s))
		s.stopMonitor()
		h.vanished.Store(true)
		h.second.SetDown(alone)
		h.first.SetHooks(nil, func([]byte) error { // while the connection waits
			s.hostMonitor.checkHosts(t.Context())
			s.hostMonitor.checkHosts(t.Context())
			return nil
		})
		mustAdmit(t, s, keyedOp(s))
		h.first.SetHooks(nil, nil)
		mustAdmit(t, s, keyedOp(s))
	}
}

// TestUnreachableHost: if a zone's route is gone, new connections fail immediately, but established ones keep waiting.
func TestUnreachableHost(t *testing.T) {
	for cause, want := range map[syscall.Errno]bool{
		syscall.EHOSTUNREACH: true,
		syscall.ENETUNREACH:  true,
		syscall.EHOSTDOWN:    true,
		syscall.EMFILE:       false,
	} {
		config, err := parseDSN("host=/first", func(context.Context, string, string) (net.Conn, error) {
			return nil, &net.OpError{Err: cause}
		})
		wantError(t, err, "")
		if got := newHostMonitor(config).isUnresponsive(t.Context(), endpoint{}); got != want {
			t.Errorf("%v: silent = %v", cause, got)
		}
	}
}

// TestPrimaryAppearsDuringOpen: a host that Open has tried becomes the primary, while Open waits for one that
// has vanished.
func TestPrimaryAppearsDuringOpen(t *testing.T) {
	h := newTwoHosts(t, false)
	h.dsn = strings.Replace(h.dsn, "/first,/second", "/second,/first", 1)
	h.vanished.Store(true)
	h.second.SetDown(true)
	dial := h.options.dial
	h.options.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if strings.HasPrefix(address, "/first") {
			h.second.SetDown(false)
		}
		return dial(ctx, network, address)
	}
	s := h.open(t, h.options)
	mustAdmit(t, s, keyedOp(s))
}
