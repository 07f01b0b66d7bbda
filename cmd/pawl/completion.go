package main

import (
	"os"
	"slices"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
)

type completionCommand struct {
	Shell string `arg:"" enum:"bash,zsh,fish" help:"The shell: bash, zsh, or fish."`
}

// Help returns the installation instructions that kong adds to --help.
func (completionCommand) Help() string {
	return `Add the matching line to your shell's startup file:

  ~/.bashrc                   eval "$(pawl completion bash)"
  ~/.zshrc                    eval "$(pawl completion zsh)"
  ~/.config/fish/config.fish  pawl completion fish | source`
}

// Run prints a script that makes the shell call the hidden command "pawl complete" for completions.
func (c completionCommand) Run() error {
	const bash = "complete -o default -C 'pawl complete' pawl"
	return display.Raw(map[string]string{
		"bash": bash,
		"zsh":  "autoload -Uz compinit bashcompinit && compinit && bashcompinit && " + bash,
		"fish": "complete -c pawl -a '(env COMP_LINE=(commandline -cp) pawl complete)'",
	}[c.Shell] + "\n")
}

// completeCommand prints the completions for the command line that the shell passes in COMP_LINE.
type completeCommand struct {
	Words []string `arg:"" optional:"" passthrough:"partial"` // arguments that bash adds; ignored
}

// Run prints one completion per line. It offers flags only if the current word starts with "-".
func (completeCommand) Run(k *kong.Kong) error {
	words := strings.Split(os.Getenv("COMP_LINE"), " ")
	last, before := words[len(words)-1], words[:len(words)-1]
	node := k.Model.Node
	for _, word := range before {
		if i := slices.IndexFunc(node.Children, func(n *kong.Node) bool { return n.Name == word }); i >= 0 {
			node = node.Children[i]
		}
	}
	for _, word := range listCompletions(node, before) {
		if word != "" && strings.HasPrefix(word, last) && strings.HasPrefix(word, "-") == strings.HasPrefix(last, "-") {
			display.Printf("%s\n", word)
		}
	}
	return nil
}

// listCompletions returns the flags, subcommands, and values that can follow the words in before. node is the
// subcommand that those words select.
func listCompletions(node *kong.Node, before []string) (words []string) {
	for _, flags := range node.AllFlags(true) {
		for _, f := range flags {
			if !f.IsBool() && slices.Contains(before[max(0, len(before)-1):], "--"+f.Name) {
				return f.EnumSlice() // only this flag's value can follow
			}
			words = append(words, "--"+f.Name)
		}
	}
	for _, child := range node.Children {
		if !child.Hidden {
			words = append(words, child.Name)
		}
	}
	for _, arg := range node.Positional {
		words = append(words, arg.EnumSlice()...)
	}
	return words
}

type manCommand struct{}

// Run prints the man page, which is generated from the same text as --help.
func (manCommand) Run(k *kong.Kong) error {
	return display.Raw(display.ManPage(k.Model))
}
