//go:build unix

package terminal

import (
	"context"
	"errors"
	"os"
	"time"

	"golang.org/x/sys/unix"
)

// read waits until standard input is readable or ctx is canceled. It never leaves a blocked read behind, which would
// consume the input for a later prompt.
func read(ctx context.Context, buffer []byte) (int, error) {
	for ctx.Err() == nil {
		var input unix.FdSet // use select, because poll doesn't support devices on macOS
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
