package main

import (
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/internal/storekit"
)

// outputFlags select between text for users and JSON for scripts.
type outputFlags struct {
	JSON bool `help:"Print the output as JSON."`
}

// print prints v with --json, and the table otherwise.
func (o outputFlags) print(v any, table display.Table) error { return o.printText(v, table.String()) }

// printFields prints a struct as JSON, or else as a table with a row for each field.
func (o outputFlags) printFields(v any) error { return o.print(v, display.Fields(v)) }

// printReview prints an approval request in full.
func (o outputFlags) printReview(r approvals.Review) error { return o.printText(r, display.Request(r)) }

// printText prints v with --json, and text otherwise. Package display must already have escaped the text. Printing is
// usually a command's last step, so a write error states that the command's changes were made.
func (o outputFlags) printText(v any, text string) error {
	const done = "the command has done its work"
	if o.JSON {
		return storekit.WrapPartial(done, display.JSON(v))
	}
	return storekit.WrapPartial(done, display.Raw(text))
}
