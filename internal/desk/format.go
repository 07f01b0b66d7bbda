package desk

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"regexp"

	"github.com/pawl-go/pawl/driver"
)

// The formats in this file are frozen. Released instances on the same store compute them too, and compare the bytes.

// The names under which a request's ID is revoked if no other person has decided.
const (
	byAsker = "the asker"
	byPawl  = "Pawl"
)

// recorded returns the rule as a request's log stores it. A yes counts only while this string equals the stored one,
// so two rules with the same string must need the same answers.
func (r rule) recorded() string {
	s := r.Kind
	if r.UpTo != "" {
		s += " up to " + r.UpTo
	}
	switch {
	case r.PerDay > 0:
		return s + fmt.Sprintf(": free, %d a day", r.PerDay)
	case r.People == 0:
		return s + ": free"
	case r.OnlyAsker:
		s += ": only the asker"
	case r.People == 1:
		s += ": 1 person"
	default:
		s += fmt.Sprintf(": %d people", r.People)
	}
	if r.SelfApproval && !r.OnlyAsker {
		s += " (the asker counts)"
	}
	if r.Role != "" {
		s += " with the role " + r.Role
	}
	return s
}

var recordedForm = regexp.MustCompile(
	`(?s)^([^ :]+)(?: up to (.+?))?: (only the asker|1 person|\d+ people)( \(the asker counts\))?(?: with the role (.+))?$`)

// readRecorded is the reverse of recorded, for a rule with people. A rule that it can't read gets a role that no one has.
func readRecorded(text string, people int) rule {
	var r rule
	r.People = people
	if parts := recordedForm.FindStringSubmatch(text); parts != nil {
		r.Kind = parts[1]
		r.UpTo = parts[2]
		r.OnlyAsker = parts[3] == "only the asker"
		r.SelfApproval = parts[4] != ""
		r.Role = parts[5]
	}
	if r.recorded() != text {
		return rule{Rule: Rule{Kind: text, People: people, Role: "(unknown)"}}
	}
	return r
}

// countOf names the count per day of a kind. tenant is nil for the count that all tenants share.
func (d *Desk) countOf(kind string, tenant *string) (name [32]byte) {
	mac := hmac.New(sha256.New, d.identity.Secret[:])
	fmt.Fprintf(mac, "count %+q", kind)
	if tenant != nil {
		fmt.Fprintf(mac, " %+q", *tenant)
	}
	return [32]byte(mac.Sum(nil))
}

// seen names all that a request says, for one person. It is keyed, so that the asker can't compute it and make that
// person's browser send it. One instance can show the request, and another one can get the answer.
func (d *Desk) seen(q *driver.Request, r rule, p Person) string {
	fields := []string{
		p.Principal, r.recorded(), q.Intent.Kind, q.Intent.Details, q.For.IdentityProvider, q.For.Principal, q.Why,
	}
	mac := hmac.New(sha256.New, d.identity.TokenKey[:])
	// Unlike %q, %+q escapes all but ASCII, so Go's Unicode tables don't matter.
	fmt.Fprintf(mac, "seen %s %d %d %+q", q.ID, q.AskedAt.UnixMicro(), q.Epoch, fields)
	return fmt.Sprintf("%s.%x", q.ID, mac.Sum(nil)[:16])
}

// markSize is the length of a mark.
const markSize = 8

// mark names one row of a warning, with the weight that it had. If a request has a warning, its marks follow seen, after
// a dot. A released instance refuses that, so the person reads again. A mark doesn't reveal the row's ID.
func (d *Desk) mark(seen string, row driver.OperationID, w weight) string {
	mac := hmac.New(sha256.New, d.identity.TokenKey[:])
	fmt.Fprintf(mac, "mark %s %s %d", seen, row, w)
	return hex.EncodeToString(mac.Sum(nil))[:markSize]
}
