package bench

import (
	"os"
	"testing"
	"time"

	"golang.org/x/sys/unix"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// newAlarm returns a function that sleeps until a given time, for use by one goroutine. It avoids time.Sleep, which is
// up to a millisecond late in an idle process.
func newAlarm(tb testing.TB) func(until time.Time) {
	fd, err := unix.TimerfdCreate(unix.CLOCK_MONOTONIC, unix.TFD_NONBLOCK|unix.TFD_CLOEXEC)
	must.Succeed(tb, err)
	timer := os.NewFile(uintptr(fd), "timer")
	tb.Cleanup(func() { _ = timer.Close() })
	expirations := make([]byte, 8)
	return func(until time.Time) {
		left := time.Until(until)
		if left <= 0 {
			return
		}
		err := unix.TimerfdSettime(fd, 0, &unix.ItimerSpec{Value: unix.NsecToTimespec(int64(left))}, nil)
		if err == nil {
			_, err = timer.Read(expirations)
		}
		if err != nil {
			tb.Error(err)
		}
	}
}
