package main

import (
	"regexp"

	"github.com/pawl-go/pawl/driver"
)

// unexpanded matches what a shell or the command date should have replaced. It spares a $ after a letter, as in
// MSSQL$PROD and V_$SESSION, and a % that starts a word or an encoded byte, as in 20%YEARLY and %F0.
var unexpanded = regexp.MustCompile("`" + // a command substitution
	`|\$[({]` + // another one, or a variable
	`|(^|[-/:.]|[a-z0-9]_)\$[A-Z_][A-Z0-9_]+$` + // a final variable without braces
	`|%[YF](T%|[^A-Za-z0-9]|$)`) // a date format

// checkExpanded returns ErrInvalid if a key or a grant's ID has a part that no shell has expanded, as in systemd's
// ExecStart. Such a name never changes, so a scheduled job would run once, and from then on only report that success.
// A stored name is therefore rejected too.
func checkExpanded(name string) error {
	if !unexpanded.MatchString(name) {
		return nil
	}
	return driver.Errorf(driver.ErrInvalid,
		"the name %q has a variable, a substitution, or a date format that no shell has expanded, so nothing ran; "+
			"first check with pawl status whether it has already run, because a new name is a new action; "+
			"then have a shell script compute the name of each new action", name)
}
