// Package terminal reads a person's answers from standard input. It leaves the terminal's mode alone, so the person
// edits lines as usual, and nothing needs to be restored after a signal.
package terminal

import (
	"context"
	"os"
	"strings"

	"golang.org/x/term"
)

// HasInput reports whether standard input is a terminal.
func HasInput() bool { return term.IsTerminal(int(os.Stdin.Fd())) }

// Width returns the number of columns, and false if standard output isn't a terminal. The default is 80.
func Width() (columns int, isTerminal bool) {
	out := int(os.Stdout.Fd())
	columns, _, err := term.GetSize(out)
	if err != nil || columns == 0 {
		columns = 80
	}
	return columns, term.IsTerminal(out)
}

// ReadLine returns the next line without its end. The error is io.EOF after Ctrl-D, or that of ctx.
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
