package terminal

import (
	"context"
	"os"
	"sync"
	"time"

	"golang.org/x/sys/windows"

	"github.com/pawl-go/pawl/internal/wait"
)

// Discard drops all that was typed and not read. An unfinished line ends with the read that has it.
func Discard() error { return windows.FlushConsoleInputBuffer(windows.Handle(os.Stdin.Fd())) }

// read cancels its read when ctx ends, so that no read stays behind and takes the answer to a later question.
func read(ctx context.Context, buffer []byte) (int, error) {
	console := windows.Handle(os.Stdin.Fd())
	reading, done := context.WithCancel(context.Background())
	var canceling sync.WaitGroup
	canceling.Go(func() {
		for wait.Sleep(reading, 100*time.Millisecond) {
			if ctx.Err() != nil {
				_ = windows.CancelIoEx(console, nil) // it fails until the read has begun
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
