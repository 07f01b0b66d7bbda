package rules

import (
	"regexp"
	"strings"

	"github.com/pawl-go/pawl/driver"
)

// This file keeps the provider's own ID for an action that is pending. Released tables have no column for it, so it is at the
// end of the operation's reason, where each page and command shows it.

var providerID = regexp.MustCompile(`^[\w.:=@+-]{1,200}$`)

// IsProviderID reports whether a reason can keep this ID.
func IsProviderID(id string) bool { return providerID.MatchString(id) }

// ProviderID returns the provider's ID that a reason has, or "".
func ProviderID(reason string) string {
	_, id := splitReason(reason)
	return id
}

// WithProviderID returns a reason that ends with this ID, within the limit of a reason. Without a valid ID, it returns the
// reason as it is.
func WithProviderID(reason, id string) string {
	if !IsProviderID(id) {
		return reason
	}
	text, _ := splitReason(reason)
	end := beforeProviderID + id
	return shortened(text, MaxReason-len(end)) + end
}

func splitReason(reason string) (text, id string) {
	text, id, _ = strings.Cut(reason, beforeProviderID)
	if !IsProviderID(id) {
		return reason, ""
	}
	return text, id
}

// Pending returns the reason of an operation whose provider has no final outcome yet. note can be empty.
func Pending(note string) string { return joined(noOutcomeYet, note) }

// isPending reports whether the provider named its ID, and last said that the action is pending.
func isPending(reason string) bool {
	return ProviderID(reason) != "" && strings.HasPrefix(reason, noOutcomeYet)
}

// WaitsForCredentials reports whether an open operation can't go on until an operator corrects the provider's credentials.
func WaitsForCredentials(o driver.Operation) bool {
	return o.Status.Open() && strings.Contains(o.Reason, CredentialsAdvice)
}

// joined returns a reason with its cause, if there is one.
func joined(reason, cause string) string {
	if cause == "" {
		return reason
	}
	return reason + ": " + cause
}
