package display

import (
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
)

// ManPage returns the man page in roff format, generated from the same text as --help.
func ManPage(app *kong.Application) string {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH PAWL 1\n.SH NAME\npawl \\- run a risky action at most once\n"+
		".SH DESCRIPTION\n%s\n.SH COMMANDS\n", escapeRoff(app.Help))
	for _, command := range app.Leaves(true) {
		fmt.Fprintf(&b, ".SS %s\n%s\n", escapeRoff(Usage(command)), escapeRoff(command.Help))
		if command.Detail != "" {
			fmt.Fprintf(&b, ".PP\n.nf\n%s\n.fi\n", escapeRoff(command.Detail))
		}
		for _, arg := range command.Positional {
			fmt.Fprintf(&b, ".TP\n.B %s\n%s\n", escapeRoff(arg.Summary()), escapeRoff(arg.Help))
		}
		for _, f := range command.Flags {
			fmt.Fprintf(&b, ".TP\n.B %s\n%s\n", escapeRoff(f.String()), escapeRoff(f.Help))
		}
	}
	return b.String()
}

// escapeRoff escapes backslashes, hyphens, and the characters that start a roff command at the beginning of a line.
func escapeRoff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'").Replace("\n" + text)
	return text[1:]
}

// Usage returns a command's synopsis. If the command runs a program, its flags come first, because everything after the
// program's name goes to that program.
func Usage(command *kong.Node) string {
	for _, arg := range command.Positional {
		if arg.PassthroughMode != kong.PassThroughModeNone {
			return command.Path() + " [flags] -- " + arg.Summary()
		}
	}
	return command.Summary()
}
