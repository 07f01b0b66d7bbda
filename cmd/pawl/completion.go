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

// Help says where the script goes.
func (completionCommand) Help() string {
	return `Add the matching line to your shell's startup file:

  ~/.bashrc                   eval "$(pawl completion bash)"
  ~/.zshrc                    eval "$(pawl completion zsh)"
  ~/.config/fish/config.fish  pawl completion fish | source`
}

// Run prints a line that lets the shell ask this program.
func (c completionCommand) Run() error {
	const bash = "complete -o default -C 'pawl complete' pawl"
	return display.Raw(map[string]string{
		"bash": bash,
		"zsh":  "autoload -Uz compinit bashcompinit && compinit && bashcompinit && " + bash,
		"fish": "complete -c pawl -a '(env COMP_LINE=(commandline -cp) pawl complete)'",
	}[c.Shell] + "\n")
}

// completeCommand prints what can come next in the command line that the shell passes in COMP_LINE.
type completeCommand struct {
	Words []string `arg:"" optional:"" passthrough:"partial"` // what bash adds
}

// Run prints one word a line.
func (completeCommand) Run(k *kong.Kong) error {
	words := strings.Split(os.Getenv("COMP_LINE"), " ")
	last, before := words[len(words)-1], words[:len(words)-1]
	node := k.Model.Node
	for _, word := range before {
		if i := slices.IndexFunc(node.Children, func(n *kong.Node) bool { return n.Name == word }); i >= 0 {
			node = node.Children[i]
		}
	}
	for _, word := range following(node, before) {
		if word != "" && strings.HasPrefix(word, last) && strings.HasPrefix(word, "-") == strings.HasPrefix(last, "-") {
			display.Printf("%s\n", word)
		}
	}
	return nil
}

// following returns the words that can come after others, of which the last command is node.
func following(node *kong.Node, before []string) (words []string) {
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

// Run prints the manual page, from the same texts as --help.
func (manCommand) Run(k *kong.Kong) error {
	return display.Raw(display.ManPage(k.Model))
}
