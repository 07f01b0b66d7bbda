// Package display formats and prints everything that the pawl command shows to its user.
//
// IDs, names, details, and reasons come from other users, and can contain characters that control a terminal, reorder
// text, or are invisible. This package prints each of those as its code point, such as [U+202E]. That is the default:
// [Table], [Printf], and [Eprintf] escape every value. The exceptions are for output that programs read: [JSON], [Raw],
// and a [Token].
package display

import (
	"encoding/json"
	"fmt"
	"io"
	"os"
	"os/signal"
	"strings"
	"syscall"

	"github.com/pawl-go/pawl/internal/text/lookalike"
)

// A Token is a secret that the user copies, so it is printed exactly as it is.
type Token string

// Printf prints a message to standard output. It escapes the arguments that are strings or errors.
func Printf(format string, args ...any) { printEscaped(os.Stdout, format, args) }

// Eprintf is like [Printf], but prints to standard error.
func Eprintf(format string, args ...any) { printEscaped(stderr{}, format, args) }

// Warn prints each warning on its own line of standard error.
func Warn(warnings ...string) {
	for _, warning := range warnings {
		Eprintf("pawl: warning: %s\n", warning)
	}
}

// SignInLink prints the link to a local console, which signs its user in as principal.
func SignInLink(principal, link string) {
	Printf("If no page opens, use this link. It signs you in as %s, so don't show it to an agent.\n\n  %s\n\n",
		principal, Token(link))
}

// stderr is standard error, except that a closed pipe doesn't kill the process. A warning often precedes the change
// that a command is to make.
type stderr struct{}

func (stderr) Write(b []byte) (int, error) {
	caught := make(chan os.Signal, 1)
	signal.Notify(caught, syscall.SIGPIPE)
	defer signal.Stop(caught)
	return os.Stderr.Write(b)
}

func printEscaped(w io.Writer, format string, args []any) {
	_, _ = io.WriteString(w, Sprintf(format, args...)) // a message isn't worth failing the command for
}

// Sprintf returns the message that [Printf] would print.
func Sprintf(format string, args ...any) string {
	escaped := make([]any, len(args))
	for i, arg := range args {
		switch arg := arg.(type) {
		case string:
			escaped[i] = escape(arg)
		case error:
			escaped[i] = escapeLines(arg.Error()) // an error can list several problems, one on each line
		default:
			escaped[i] = arg
		}
	}
	return fmt.Sprintf(format, escaped...)
}

// JSON prints v to standard output as indented JSON.
func JSON(v any) error {
	encoder := json.NewEncoder(os.Stdout)
	encoder.SetEscapeHTML(false)
	encoder.SetIndent("", "  ")
	return encoder.Encode(v)
}

// Raw prints text to standard output unchanged. Use it for text that this package has formatted, and for output that
// a program reads, such as SQL or a shell script.
func Raw(text string) error {
	_, err := os.Stdout.WriteString(text)
	return err
}

// A LogWriter writes log lines to standard error, and escapes them. Package slog quotes control characters, but not
// invisible letters such as U+3164.
type LogWriter struct{}

// Write implements io.Writer. Each call must contain whole lines, as those of package log do.
func (LogWriter) Write(lines []byte) (int, error) {
	if _, err := io.WriteString(stderr{}, escapeLines(string(lines))); err != nil {
		return 0, err
	}
	return len(lines), nil
}

// escape replaces line feeds and misleading characters with their code points. Escaping twice does no harm.
func escape(s string) string { return lookalike.Reveal(s) }

// escapeLines is like escape, but keeps line feeds.
func escapeLines(s string) string {
	return strings.Join(mapStrings(strings.Split(s, "\n"), escape), "\n")
}

func mapStrings(list []string, change func(string) string) []string {
	var changed []string
	for _, s := range list {
		changed = append(changed, change(s))
	}
	return changed
}
