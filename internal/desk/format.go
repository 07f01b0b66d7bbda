package desk

import (
	"crypto/hmac"
	"crypto/sha256"
	"fmt"

	"github.com/pawl-go/pawl/driver"
)

// The formats in this file are frozen. Released instances on the same store compute them too, and compare the bytes.

// recorded returns the rule as a request's log stores it. A yes counts only while this string equals the stored one,
// so two rules with the same string must need the same answers.
func (r rule) recorded() string {
	s := r.Kind
	if r.UpTo != "" {
		s += " up to " + r.UpTo
	}
	switch r.People {
	case 0:
		return s + ": free"
	case 1:
		s += ": 1 person"
	default:
		s += fmt.Sprintf(": %d people", r.People)
	}
	if r.SelfApproval {
		s += " (the asker counts)"
	}
	if r.Role != "" {
		s += " with the role " + r.Role
	}
	return s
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
