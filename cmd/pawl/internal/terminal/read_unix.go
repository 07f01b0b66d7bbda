//go:build unix

package terminal

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// read reads only what is there, so that no read stays behind and takes the answer to a later question.
func read(ctx context.Context, buffer []byte) (int, error) {
	for ctx.Err() == nil {
		var input unix.FdSet // on macOS, poll doesn't work for devices
		input.Set(unix.Stdin)
		timeout := unix.NsecToTimeval(int64(100 * time.Millisecond))
		ready, err := unix.Select(unix.Stdin+1, &input, nil, nil, &timeout)
		if err != nil && !errors.Is(err, unix.EINTR) {
			return 0, err
		}
		if err == nil && ready > 0 {
			return os.Stdin.Read(buffer)
		}
	}
	return 0, ctx.Err()
}
