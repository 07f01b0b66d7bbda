package main

import (
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/internal/rules"
)

// output is the flag that selects between text for users and JSON for programs.
type output struct {
	JSON bool `help:"Print the output as JSON."`
}

// print prints v as JSON, or else the table.
func (o output) print(v any, table display.Table) error { return o.printText(v, table.String()) }

// printFields prints a struct as JSON, or else as a table with a row for each field.
func (o output) printFields(v any) error { return o.print(v, display.Fields(v)) }

// printReview prints all of an approval request.
func (o output) printReview(r approvals.Review) error { return o.printText(r, display.Request(r)) }

// printText prints v as JSON, or else a text that package display has formatted. Commands print last, so the error
// points out that their changes were made.
func (o output) printText(v any, text string) error {
	const done = "the command has done its work"
	if o.JSON {
		return rules.After(done, display.JSON(v))
	}
	return rules.After(done, display.Raw(text))
}
