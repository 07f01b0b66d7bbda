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
)

// The formats in this file are frozen. Released proxies on the same store write and parse them too. If a name or the
// details changed, a repeated call would become a new request, and could run a second time.

// details are what people approve.
type details struct {
	Server    string         `json:"server"`
	Tool      string         `json:"tool"`
	Arguments jsontext.Value `json:"arguments"`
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

// splitRequestID returns the action's name and the request's number. The number is 0 if the ID has none.
func splitRequestID(id string) (name string, number int) {
	name, suffix, _ := strings.Cut(id, "/")
	number, err := strconv.Atoi(suffix)
	if err != nil {
		return name, 0
	}
	return name, number
}

// whyOf returns the Why of a request. It reads like prose, but proxies parse both parts. Each part can be empty.
func whyOf(warning, origin string) string {
	return strings.TrimSpace(warning + origin)
}

// isFrom reports whether a proxy with this origin asked for a request.
func isFrom(r approvals.Review, origin string) bool {
	return strings.HasSuffix(r.Why, origin)
}

// oneMoreRun ends the warning about an earlier request.
const oneMoreRun = "This request is for a new run."

// lastRun finds the request that succeeded in a warning.
var lastRun = regexp.MustCompile(`^Warning: [^(]*(as \S+ at \S+ \(succeeded\))`)

// warningAfter returns the warning for the request that follows r. It keeps naming the last run, which a denial would
// hide otherwise.
func warningAfter(r approvals.Review) string {
	earlier := fmt.Sprintf("as %s at %s (%s)", r.ID, r.AskedAt.UTC().Format(time.RFC3339), r.Status)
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
