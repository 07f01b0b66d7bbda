package console

import (
	"strings"

	"github.com/pawl-go/pawl/internal/rules/reasons"
)

// rewordReason returns an operation's stored reason in an operator's words. The stored text uses those of a developer,
// and stays unchanged, because applications may compare it.
func rewordReason(stored string) string {
	if m := reasons.ParseMismatch(stored); m.OtherIntent {
		text := "other details"
		if m.Caller != "" {
			text = "another caller: " + m.Caller + "; " + text
		}
		return strings.TrimSuffix(text+": "+m.Fields, ": ")
	}
	return strings.NewReplacer(
		"and the handler has no Find", "and Pawl has no way to look it up there",
		"a success was reported for another intent", "a success was reported for other details",
		"the provider has the call with another intent", "the provider has the call with other details",
		"what differs: intent,", "what differs: details,",
		"; another intent", "; other details",
	).Replace(stored)
}
