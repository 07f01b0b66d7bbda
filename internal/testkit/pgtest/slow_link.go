package pgtest

import (
	"errors"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"
)

// A SlowLink is a synchronous standby's connection to its primary, with an adjustable delay. Each commit waits
// for an acknowledgment over it.
type SlowLink struct {
	delay atomic.Int64
}

// SetDelay makes each later commit take at least d. Commits that overlap don't wait for each other.
func (l *SlowLink) SetDelay(d time.Duration) { l.delay.Store(int64(d)) }

// StartSlowStandby runs a synchronous standby behind a SlowLink, which starts with no delay. The server must come
// from [Start].
func (s *Server) StartSlowStandby(tb testing.TB) *SlowLink {
	tb.Helper()
	const socket = ".s.PGSQL.5432"
	standby := s.Standby(tb)
	dir := filepath.Join(standby.dir, "link")
	if err := os.Mkdir(dir, 0o700); err != nil {
		tb.Fatal(err)
	}
	listener, err := net.Listen("unix", filepath.Join(dir, socket))
	if err != nil {
		tb.Fatal(err)
	}
	link := &SlowLink{}
	var running sync.WaitGroup
	tb.Cleanup(func() {
		_ = listener.Close()
		standby.Kill(tb) // this closes the forwarded connection
		running.Wait()
	})
	running.Go(func() {
		for {
			follower, err := listener.Accept()
			if err != nil {
				return
			}
			primary, err := net.Dial("unix", filepath.Join(s.dir, socket))
			if err != nil {
				_ = follower.Close()
				continue
			}
			running.Go(func() { link.forward(follower, primary) })
			running.Go(func() { new(SlowLink).forward(primary, follower) })
		}
	})
	conninfo := "host=" + dir + " user=postgres application_name=" + standbyName
	err = errors.Join(chownToServer(dir), standby.configure(map[string]string{"primary_conninfo": conninfo}))
	if err != nil {
		tb.Fatal(err)
	}
	standby.Restart(tb)
	s.AwaitStandby(tb)
	return link
}

// forward copies data from one connection to the other with the link's delay, until either is closed.
func (l *SlowLink) forward(from, to net.Conn) {
	type message struct {
		data []byte
		due  time.Time
	}
	inFlight := make(chan message, 4096)
	var delivering sync.WaitGroup
	defer delivering.Wait()
	defer close(inFlight)
	delivering.Go(func() {
		defer to.Close()
		for m := range inFlight {
			time.Sleep(time.Until(m.due))
			_, _ = to.Write(m.data) // after an error, the opposite direction closes from
		}
	})
	buffer := make([]byte, 64<<10)
	for {
		n, err := from.Read(buffer)
		if err != nil {
			return
		}
		inFlight <- message{data: slices.Clone(buffer[:n]), due: time.Now().Add(time.Duration(l.delay.Load()))}
	}
}
