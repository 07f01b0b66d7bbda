package toolcall

import (
	"crypto/sha256"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// The formats in this file are frozen. Released proxies on the same store write and parse them too. If a name or the
// details changed, a repeated call would become a new request, and could run a second time.

// details are what people approve. The fields have the canonical order.
type details struct {
	Arguments jsontext.Value `json:"arguments"`
	Meta      Object         `json:"meta,omitempty"` // the fields of _meta that the operator has listed
	Server    string         `json:"server"`
	Tool      string         `json:"tool"`
}

// needsQuotes matches what a person couldn't paste into a shell.
var needsQuotes = regexp.MustCompile(`^-|[^\w.-]`)

// actionName returns the name that identical calls share. caller is nil if the credential is the caller.
func actionName(caller *api.Caller, tool, kind, canonicalDetails string) string {
	if caller == nil {
		caller = &api.Caller{}
	}
	fields := []string{caller.IdentityProvider, caller.Tenant, caller.Principal, kind, canonicalDetails}
	// Unlike %q, %+q escapes all but ASCII, so Go's Unicode tables don't matter.
	sum := sha256.Sum256(fmt.Appendf(nil, "%+q", fields))
	return fmt.Sprintf("%.40s-%x", needsQuotes.ReplaceAllString(tool, "_"), sum[:8])
}

// requestID returns the ID of an action's request. The first one has the number 1.
func requestID(name string, number int) string {
	if number == 1 {
		return name
	}
	return name + "/" + strconv.Itoa(number)
}

// unknownToReleases ends the ID of a request that needs a person although its rule is free. A released instance
// approves such a request when it is asked for, and a released proxy never asks for this ID.
const unknownToReleases = "-again"

func isUnknownToReleases(id string) bool {
	return strings.Contains(id, "/") && strings.HasSuffix(id, unknownToReleases)
}

// splitRequestID returns the action's name and the request's number. The number is 0 if the ID has none.
func splitRequestID(id string) (name string, number int) {
	name, suffix, _ := strings.Cut(id, "/")
	number, err := strconv.Atoi(strings.TrimSuffix(suffix, unknownToReleases))
	if err != nil {
		return name, 0
	}
	return name, number
}

// whyOf returns the Why of a request. It reads like prose, but proxies parse the warning and the origin. Only people
// read the notes, which are cut to fit. Each part can be empty.
func whyOf(warning, notes, origin string) string {
	const cut = "… "
	if room := rules.MaxReason - len(warning) - len(origin); len(notes) > room {
		notes = strings.ToValidUTF8(notes[:max(0, room-len(cut))], "")
		if notes != "" {
			notes += cut
		}
	}
	return strings.TrimSpace(warning + notes + origin)
}

// isFrom reports whether a proxy with this origin asked for a request.
func isFrom(r approvals.Review, origin string) bool {
	return strings.HasSuffix(r.Why, origin)
}

// oneMoreRun ends the warning about an earlier request.
const oneMoreRun = "This request is for a new run."

// onlyAPerson follows the warning of a request that no free rule may approve. Unlike the request's After, it survives a
// write of a released instance.
const onlyAPerson = "Only a person can approve it. "

func needsPerson(r approvals.Review) bool {
	return r.After != "" || strings.Contains(r.Why, oneMoreRun+" "+strings.TrimSpace(onlyAPerson))
}

// lastRun finds the request that succeeded in a warning.
var lastRun = regexp.MustCompile(`^Warning: [^(]*(as \S+ at \S+ \(succeeded\))`)

// warningAfter returns the warning for the request that follows r. It keeps naming the last run, which a denial would
// hide otherwise.
func warningAfter(r approvals.Review) string {
	earlier := mention(r)
	run := lastRun.FindStringSubmatch(r.Why)
	if run != nil && statusOf(r) != driver.Succeeded {
		earlier = run[1] + ", and " + earlier
	}
	return fmt.Sprintf("Warning: the agent made the same call before, %s. %s ", earlier, oneMoreRun)
}

// warningOf returns the warning in a request's Why, or "". The agent gets it too, because it may have missed the
// earlier request's result.
func warningOf(r approvals.Review) string {
	warning, _, found := strings.Cut(r.Why, oneMoreRun)
	if !found {
		return ""
	}
	return warning + oneMoreRun
}

func mention(r approvals.Review) string {
	return fmt.Sprintf("as %s at %s (%s)", r.ID, r.AskedAt.UTC().Format(time.RFC3339), r.Status)
}

// refusalReason returns the reason of a call that the server answered with an error.
func refusalReason(e *Error) string {
	if e.Status != 0 {
		return rules.ToolServerError + e.Message
	}
	return fmt.Sprintf("%scode %d: %s", rules.ToolServerError, e.Code, e.Message)
}

// refusalCode returns the code in such a reason, or 0.
func refusalCode(reason string) (code int64) {
	_, _ = fmt.Sscanf(reason, rules.ToolServerError+"code %d:", &code) // other reasons have none
	return code
}
