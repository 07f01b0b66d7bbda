package main

import (
	"errors"
	"regexp"
	"strings"

	"github.com/alecthomas/kong"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/version"
)

type helpCommand struct {
	Command []string `arg:"" optional:"" help:"The command to describe, such as run or task admit."`
}

// Run prints the same text as --help.
func (c *helpCommand) Run(k *kong.Kong) error {
	parsed, err := kong.Trace(k, c.Command)
	if err != nil {
		return err
	}
	if parsed.Error != nil {
		return usageError(parsed.Error, parsed)
	}
	return parsed.PrintUsage(false)
}

// printHelp is kong's help with the synopsis of display.Usage.
func printHelp(options kong.HelpOptions, parsed *kong.Context) error {
	if command := parsed.Selected(); command != nil {
		options.NoAppSummary = true
		if _, err := parsed.Stdout.Write([]byte("Usage: pawl " + display.Usage(command) + "\n")); err != nil {
			return err
		}
	}
	return kong.DefaultHelpPrinter(options, parsed)
}

type versionCommand struct{}

// Run prints the same text as --version.
func (versionCommand) Run() error {
	display.Printf("%s\n", version.String())
	return nil
}

// unknownName matches kong's errors for an unknown flag or command. Kong suggests every name within two edits, such as
// --dev for --yes, and has no option to change that.
var unknownName = regexp.MustCompile(`^((?:unknown flag|unexpected argument) (.*?))(?:, did you mean .*)?$`)

// usageError replaces kong's suggestion in a parse error, and points to the help that lists the valid names.
func usageError(err error, parsed *kong.Context) error {
	node := parsed.Selected()
	if node == nil {
		node = parsed.Model.Node
	}
	if match := unknownName.FindStringSubmatch(err.Error()); match != nil {
		message, name := match[1], match[2]
		if advice := adviceForMissingCommand(name); advice != "" && node == parsed.Model.Node {
			return driver.Errorf(driver.ErrInvalid, "%s; %s", message, advice)
		}
		if meant := suggestName(node, name); meant != "" {
			return driver.Errorf(driver.ErrInvalid,
				"%s, did you mean %q? See %s --help", message, meant, node.FullPath())
		}
		err = errors.New(message)
	}
	return driver.Errorf(driver.ErrInvalid, "%w; see %s --help", err, node.FullPath())
}

// adviceForMissingCommand says what to use instead of a command that users expect, or returns "" for any other name.
func adviceForMissingCommand(name string) string {
	switch name {
	case "console":
		return "the server has the console; to try it, run pawl serve --dev, or pawl demo approvals --open"
	case "list":
		return "use pawl operations, pawl approvals, or pawl grants"
	case "token":
		return "to create a bearer token, save the output of openssl rand -hex 32 in a credential's token_file; " +
			"for a signed grant, use pawl issue --signed"
	}
	return ""
}

// suggestName returns the flag or subcommand of node that the user probably meant, or "" if there is none.
func suggestName(node *kong.Node, name string) string {
	var known []string
	flag, isFlag := strings.CutPrefix(name, "--")
	if !isFlag {
		for _, child := range node.Children {
			if !child.Hidden {
				known = append(known, child.Name)
			}
		}
		return config.Suggest(name, known)
	}
	for _, flags := range node.AllFlags(true) {
		for _, f := range flags {
			known = append(known, f.Name)
			known = append(known, f.Aliases...)
		}
	}
	if meant := config.Suggest(flag, known); meant != "" {
		return "--" + meant
	}
	return ""
}
