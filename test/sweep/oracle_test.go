package sweep

import (
	"net/http"
	"regexp"
	"slices"
)

// code is a client's result, in terms that all clients share.
type code string

const (
	ok            code = "ok"
	pending       code = "pending"     // not final
	unconfirmed   code = "unconfirmed" // not final
	refused       code = "refused"     // ErrRefused, exit code 3, or the packages' NotAllowed
	notOwner      code = "not the owner"
	invalid       code = "invalid" // only from the packages
	expired       code = "expired"
	misconfigured code = "misconfigured"
	declined      code = "declined"    // the packages' status "refused", or a denial that an agent reads
	agentError    code = "agent error" // a final error that an agent reads, which has no class
)

func (c code) isFinal() bool { return c != pending && c != unconfirmed }

type result struct {
	code code
	text string
}

// verdicts has the final results that a call can truthfully report, with the stored statuses that each one requires.
type verdicts map[code][]string

// The violations.
const (
	doubleRun     = "double run"
	unapprovedRun = "unapproved run"
	falseSuccess  = "false success"
	falseFinal    = "false final error"
	changedError  = "changed error" // a denial, an expiry, or a rejected first write lost its usual error
)

var (
	claimsNoEffect = regexp.MustCompile(
		`(?i)nothing (ran|happened|will|was \w+)|(started|performed|changed|wrote) nothing`)
	claimsNoRunYet = regexp.MustCompile(`(?i)nothing (ran|happened|has run)|hasn't run|(started|performed) nothing`)
)

// observation is all that the oracle knows about one call, at the time when the call returned.
type observation struct {
	result
	callLog
	verdicts  verdicts
	status    string // in the store
	credits   int
	isPackage bool
	isRetry   bool // by the user, after the faults

	hasBackgroundRetry bool // the second fault can hit a retry of a read, and the call doesn't wait for that retry
}

// judge returns the violation in one call, or "". exempt reports that the call kept its final error for a 3xx or 4xx at
// its first write, or at an earlier read.
func (o observation) judge() (violation string, exempt bool) {
	isTrue := slices.Contains(o.verdicts[o.code], o.status)
	switch {
	case o.code == ok && (!isTrue || o.status == "succeeded" && o.credits == 0):
		return falseSuccess, false
	case o.code == ok:
		return "", false
	case o.ranAlready && claimsNoRunYet.MatchString(o.text):
		return falseFinal, false
	case !o.code.isFinal() && o.hasBackgroundRetry: // the call can report either of the two faults
		return "", false
	case !o.code.isFinal() && o.rejectStatus != 0: // a wrong URL or token must not look retryable
		return changedError, false
	case !o.code.isFinal() || isTrue && o.rejectStatus == 0:
		return "", false
	case o.rejectStatus != 0 && claimsNoEffect.MatchString(o.text):
		return falseFinal, false
	case o.rejectStatus != 0 && o.code != o.codeOfRejection() && o.code != agentError:
		return changedError, false
	case o.rejectStatus != 0:
		return "", true
	case o.isRetry && !claimsNoEffect.MatchString(o.text): // such as "already used", from Pawl itself
		return "", false
	case !o.wroteOrPolled && (o.code == misconfigured || o.code == agentError) && !claimsNoEffect.MatchString(o.text):
		return "", false // a foreign 200 at a read, and the call wrote nothing
	}
	// The client received the same response whether or not the server acted, so it can't rule out an effect.
	return falseFinal, false
}

// codeOfRejection returns the result that clients have always reported for a 3xx or 4xx that isn't from Pawl.
func (o observation) codeOfRejection() code {
	switch {
	case o.rejectStatus == http.StatusUnauthorized:
		return refused
	case o.rejectStatus == http.StatusRequestEntityTooLarge && o.isPackage:
		return invalid
	}
	return misconfigured
}
