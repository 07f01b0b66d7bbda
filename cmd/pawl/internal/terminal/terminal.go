// Package terminal provides cancelable line input ([ReadLine]) for interactive prompts. It doesn't change the
// terminal's mode, so line editing works as usual, and nothing needs to be restored after a signal.
package terminal

import (
	"context"
	"os"
	"strings"

	"golang.org/x/term"
)

// HasInput reports whether standard input is a terminal.
func HasInput() bool { return term.IsTerminal(int(os.Stdin.Fd())) }

// ShowsErrors reports whether standard error is a terminal.
func ShowsErrors() bool { return term.IsTerminal(int(os.Stderr.Fd())) }

// Width returns the number of columns, and false if standard output isn't a terminal. The default is 80.
func Width() (columns int, isTerminal bool) {
	out := int(os.Stdout.Fd())
	columns, _, err := term.GetSize(out)
	if err != nil || columns == 0 {
		columns = 80
	}
	return columns, term.IsTerminal(out)
}

// ReadLine returns the next line without its line ending. It returns io.EOF after Ctrl-D, and ctx.Err() if ctx is
// canceled.
func ReadLine(ctx context.Context) (string, error) {
	var text string
	buffer := make([]byte, 4096)
	for {
		n, err := read(ctx, buffer)
		if err != nil {
			return "", err
		}
		text += string(buffer[:n])
		if line, _, complete := strings.Cut(text, "\n"); complete {
			return strings.TrimSuffix(line, "\r"), nil
		}
	}
}
