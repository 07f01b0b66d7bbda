package server

import (
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/readable"
)

const (
	maxRequestWarnings    = 20  // for each type of warning
	maxSimulatedApprovals = 100 // for each request
)

// warnOfOpenRequests compares the requests that haven't started with the current configuration. It only warns, because
// another server or an application may know approvers that this configuration doesn't.
func (p *process) warnOfOpenRequests(ctx context.Context) {
	s := p.newSurveyor()
	pathsByRule := map[string][]approvalPath{}
	var unapprovable, removedCredentials []string
	truncated, err := p.desk().ForEachOpen(ctx, func(known driver.Known, approvals []driver.RequestEntry) {
		if obstacle := s.findObstacle(known, pathsByRule); obstacle != "" {
			unapprovable = append(unapprovable, fmt.Sprintf("no one can approve a pending request here, because %s; "+
				"restore its approvers, let it expire, or end it with: %s", obstacle, revokeCommand(known.Request)))
		}
		for _, approval := range approvals {
			if p.lacksCredential(approval) {
				removedCredentials = append(removedCredentials, removedCredentialWarning(known.Request, approval))
			}
		}
	})
	p.warnWithLimit(unapprovable, "pending requests can't be approved here")
	p.warnWithLimit(removedCredentials, "approvals came from credentials that are gone")
	switch {
	case ctx.Err() != nil: // the server is stopping
	case err != nil:
		p.warn("pending requests can't be checked against the configuration: " + err.Error())
	case truncated:
		p.warn("only the newest pending requests were checked against the configuration")
	}
}

// warnWithLimit logs up to maxRequestWarnings distinct warnings, and the number of the others.
func (p *process) warnWithLimit(warnings []string, description string) {
	slices.Sort(warnings)
	warnings = slices.Compact(warnings)
	p.warn(warnings[:min(len(warnings), maxRequestWarnings)]...)
	if more := len(warnings) - maxRequestWarnings; more > 0 {
		p.warn(fmt.Sprintf("%d more %s; after you handle these, pawl check lists the next", more, description))
	}
}

// findObstacle simulates the approvals that a request still needs. It returns why they can't be given, or "".
func (s surveyor) findObstacle(known driver.Known, pathsByRule map[string][]approvalPath) string {
	sim := s.desk.SimulatePending(known)
	approves := func(path approvalPath) bool { return path.approve(sim, known.Request.For.Tenant) }
	for !sim.Approved() && sim.ApprovalCount() < maxSimulatedApprovals {
		r, ok := s.desk.NextRule(sim)
		if !ok {
			return "no rule covers its amount any more"
		}
		if s.directOnly { // the configuration doesn't say who has access to the store
			return ""
		}
		if _, found := pathsByRule[r.Text]; !found {
			pathsByRule[r.Text] = s.findPaths(r)
		}
		if !slices.ContainsFunc(pathsByRule[r.Text], approves) {
			return fmt.Sprintf("too few approvers are eligible under its rule %q", r.Text)
		}
	}
	return ""
}

// lacksCredential reports whether an approval came from a named credential that is gone, or has another holder now.
func (p *process) lacksCredential(approval driver.RequestEntry) bool {
	if slices.Contains([]string{"", access.UnnamedCredential, browserCredential}, approval.Credential) {
		return false // direct access, a sign-in, or the local console
	}
	c, found := p.latestConfig.Credentials[approval.Credential]
	return !found || c.Principal != approval.Holder
}

func removedCredentialWarning(req *driver.Request, approval driver.RequestEntry) string {
	const format = "%q approved %s with the credential %q, which this configuration no longer has for that user; " +
		"if that shouldn't count, run: %s"
	if req.ApprovedAt.IsZero() {
		return fmt.Sprintf(format, approval.By, "pending requests", approval.Credential,
			"pawl void "+tenantFlag(req)+lastArgument(approval.By))
	}
	return fmt.Sprintf(format, approval.By, "an action that hasn't started", approval.Credential, revokeCommand(req))
}

func revokeCommand(req *driver.Request) string {
	return "pawl revoke --reason 'approvers changed' " + tenantFlag(req) + lastArgument(req.Use.Name)
}

// tenantFlag limits a command to a request's tenant, because other tenants can have the same IDs and usernames.
func tenantFlag(req *driver.Request) string {
	if req.For.Tenant == "" {
		return ""
	}
	return "--tenant=" + quoteOrEncode(req.For.Tenant) + " "
}

// lastArgument quotes a positional argument, and keeps it from being read as a flag.
func lastArgument(text string) string {
	if strings.HasPrefix(text, "-") {
		return "-- " + quoteOrEncode(text)
	}
	return quoteOrEncode(text)
}

// quotableText excludes the characters that would end a quotation in some shell, or that the log would escape.
var quotableText = regexp.MustCompile(`^[\pL\pN_ .,:@/#+=|-]+$`)

// quoteOrEncode quotes text that a requester may have chosen, for a command that an operator will paste. Text that
// can't be quoted safely becomes a placeholder, percent-encoded so that the operator can still identify it.
func quoteOrEncode(text string) string {
	if quotableText.MatchString(text) {
		return readable.QuoteWord(text)
	}
	return "'(decode " + url.QueryEscape(text) + ")'"
}
