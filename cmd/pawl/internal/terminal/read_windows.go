package terminal

import (
	"context"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/windows"

	"github.com/pawl-go/pawl/internal/wait"
)

// Discard drops all unread console input. An unfinished line is dropped when the read that holds it is canceled.
func Discard() error { return windows.FlushConsoleInputBuffer(windows.Handle(os.Stdin.Fd())) }

// read reads standard input, and aborts the read when ctx is canceled. A read that stayed blocked would consume the
// input for a later prompt.
func read(ctx context.Context, buffer []byte) (int, error) {
	console := windows.Handle(os.Stdin.Fd())
	reading, done := context.WithCancel(context.Background())
	var canceling sync.WaitGroup
	canceling.Go(func() {
		for wait.Sleep(reading, 100*time.Millisecond) {
			if ctx.Err() != nil {
				_ = windows.CancelIoEx(console, nil) // retried, because it fails until the read has started
			}
		}
	})
	n, err := os.Stdin.Read(buffer)
	done()
	canceling.Wait()
	if ctx.Err() != nil {
		return 0, ctx.Err()
	}
	return n, err
}
