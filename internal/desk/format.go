package desk

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// The formats in this file are frozen. Other versions of Pawl that share the store compute the same values, and compare
// them byte for byte.

// The actors that a revocation records when the requester withdraws a request, or when Pawl closes an expired one.
const (
	revokedByRequester = "the asker"
	revokedByPawl      = "Pawl"
)

// storedText returns the rule as it is stored in a request's log. An approval counts toward a rule only if their texts
// are equal, so two rules with the same text must require the same approvals.
func (r rule) storedText() string {
	s := r.Kind
	if r.UpTo != "" {
		s += " up to " + r.UpTo
	}
	s += ": "
	if r.ThenRole != "" {
		s += rules.FirstStepText
	}
	switch {
	case r.PerDay > 0:
		return s + fmt.Sprintf("free, %d a day", r.PerDay)
	case r.People == 0:
		return s + "free"
	case r.OnlyAsker:
		s += "only the asker"
	case r.People == 1:
		s += "1 person"
	default:
		s += fmt.Sprintf("%d people", r.People)
	}
	if r.SelfApproval && !r.OnlyAsker {
		s += " (the asker counts)"
	}
	if r.Role != "" {
		s += " with the role " + r.Role
	}
	if r.ThenRole != "" {
		s += rules.ThenRoleText + r.ThenRole
	}
	if r.isSecondStep {
		s += rules.SecondStepText
	}
	return s
}

var storedRulePattern = regexp.MustCompile(
	`(?s)^([^ :]+)(?: up to (.+?))?: (?:first )?(only the asker|1 person|\d+ people)` +
		`( \(the asker counts\))?(?: with the role (.+))?$`)

// parseStoredRule is the inverse of storedText, for rules that require approvers. It fails closed: text that it can't
// parse becomes a rule with the placeholder role "(unknown)".
func parseStoredRule(text string, approvers int) rule {
	var r rule
	r.People = approvers
	if parts := storedRulePattern.FindStringSubmatch(rules.WholeRule(text)); parts != nil {
		r.Kind = parts[1]
		r.UpTo = parts[2]
		r.OnlyAsker = parts[3] == "only the asker"
		r.SelfApproval = parts[4] != ""
		r.Role = parts[5]
	}
	if rules.HasTwoSteps(text) {
		r.Role, r.ThenRole, _ = strings.Cut(r.Role, rules.ThenRoleText)
		r.isSecondStep = text != rules.WholeRule(text)
	}
	if r.storedText() != text {
		return rule{Rule: Rule{Kind: text, People: approvers, Role: "(unknown)"}}
	}
	return r
}

// quotaKey returns the store's key for a kind's daily quota. tenant is nil for the quota that all tenants share.
func (d *Desk) quotaKey(kind string, tenant *string) (name [32]byte) {
	mac := hmac.New(sha256.New, d.identity.Secret[:])
	fmt.Fprintf(mac, "count %+q", kind)
	if tenant != nil {
		fmt.Fprintf(mac, " %+q", *tenant)
	}
	return [32]byte(mac.Sum(nil))
}

// seenToken returns the value of Review.Seen: the request's ID, a dot, and an HMAC of the request's content, the rule,
// and the reader's principal. A decision must include it, which ties the decision to what the approver read.
//
// Without the key, a requester can't compute the token and make an approver's browser send it (CSRF). All instances
// share the key, so one can show the request and another can receive the decision.
func (d *Desk) seenToken(req *driver.Request, r rule, p User) string {
	fields := []string{
		p.Principal, r.storedText(), req.Intent.Kind, req.Intent.Details,
		req.For.IdentityProvider, req.For.Principal, req.Why,
	}
	mac := hmac.New(sha256.New, d.identity.TokenKey[:])
	// Unlike %q, %+q escapes all non-ASCII characters, so the result doesn't depend on Go's Unicode tables.
	fmt.Fprintf(mac, "seen %s %d %d %+q", req.ID, req.AskedAt.UnixMicro(), req.Epoch, fields)
	return fmt.Sprintf("%s.%x", req.ID, mac.Sum(nil)[:16])
}

// markSize is the length of a duplicateMark, in hex digits.
const markSize = 8

// duplicateMark returns a short HMAC that proves that a warning showed one duplicate at a given severity. It doesn't
// reveal the duplicate's ID.
//
// The marks are appended to the seen token, after a dot. A version without duplicate warnings rejects such a token, so
// the approver has to reload the request.
func (d *Desk) duplicateMark(seen string, row driver.OperationID, w severity) string {
	mac := hmac.New(sha256.New, d.identity.TokenKey[:])
	fmt.Fprintf(mac, "mark %s %s %d", seen, row, w)
	return hex.EncodeToString(mac.Sum(nil))[:markSize]
}
