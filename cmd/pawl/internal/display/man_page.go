package display

import (
	"fmt"
	"strings"

	"github.com/alecthomas/kong"
)

// ManPage returns the manual page, in roff, from the same texts as --help.
func ManPage(app *kong.Application) string {
	var b strings.Builder
	fmt.Fprintf(&b, ".TH PAWL 1\n.SH NAME\npawl \\- run an approved action at most once\n.SH DESCRIPTION\n%s\n.SH COMMANDS\n", roff(app.Help))
	for _, command := range app.Leaves(true) {
		fmt.Fprintf(&b, ".SS %s\n%s\n", roff(command.Summary()), roff(command.Help))
		if command.Detail != "" {
			fmt.Fprintf(&b, ".PP\n.nf\n%s\n.fi\n", roff(command.Detail))
		}
		for _, arg := range command.Positional {
			fmt.Fprintf(&b, ".TP\n.B %s\n%s\n", roff(arg.Summary()), roff(arg.Help))
		}
		for _, f := range command.Flags {
			fmt.Fprintf(&b, ".TP\n.B %s\n%s\n", roff(f.String()), roff(f.Help))
		}
	}
	return b.String()
}

// roff returns text as a manual page has it.
func roff(text string) string {
	text = strings.NewReplacer(`\`, `\e`, "-", `\-`, "\n.", "\n\\&.", "\n'", "\n\\&'").Replace("\n" + text)
	return text[1:]
}
