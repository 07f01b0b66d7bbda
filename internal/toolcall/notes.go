package toolcall

import (
	"fmt"
	"strings"

	"github.com/pawl-go/pawl/approvals"
)

// This file has the warnings for approvers that no program reads.

// elsewhereNote returns "" for the zero value.
func elsewhereNote(r approvals.Review) string {
	if r.ID == "" {
		return ""
	}
	return fmt.Sprintf("Warning: the same call came from another folder or command, %s. ", mention(r))
}

// droppedNote returns "" if the tool gets all of a call's _meta.
func droppedNote(names []string) string {
	if len(names) == 0 {
		return ""
	}
	return fmt.Sprintf("Warning: the call has %s in _meta, which the tool won't get. ", listOfNames(names))
}

// listOfNames shortens and quotes names that a client chose.
func listOfNames(names []string) string {
	const most = 3
	var quoted []string
	for _, name := range names[:min(most, len(names))] {
		quoted = append(quoted, fmt.Sprintf("%+.40q", name))
	}
	if len(names) > most {
		quoted = append(quoted, fmt.Sprintf("and %d more", len(names)-most))
	}
	return strings.Join(quoted, ", ")
}
