package main

import (
	"github.com/alecthomas/kong"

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

// usageError points from a parse error to the help that lists the valid names.
func usageError(err error, parsed *kong.Context) error {
	node := parsed.Selected()
	if node == nil {
		node = parsed.Model.Node
	}
	return driver.Errorf(driver.ErrInvalid, "%w (see %s --help)", err, node.FullPath())
}
