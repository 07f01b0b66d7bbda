package server

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/text/readable"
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
	var unapprovable, lostAccess []string
	truncated, err := s.desk.ForEachOpen(ctx, func(known driver.Known, approvals []driver.RequestEntry) {
		if obstacle := s.findObstacle(known, pathsByRule); obstacle != "" {
			unapprovable = append(unapprovable, fmt.Sprintf("no one can approve a pending request here, because %s; "+
				"restore its approvers, let it expire, or end it with: %s", obstacle, revokeCommand(known.Request)))
		}
		for _, approval := range approvals {
			if loss := s.describeLostAccess(known.Request, approval, pathsByRule); loss != "" {
				lostAccess = append(lostAccess, lostAccessWarning(known.Request, approval, loss))
			}
		}
	})
	p.warnWithLimit(unapprovable, "pending requests can't be approved here")
	p.warnWithLimit(lostAccess, "approvals came from users who have lost access")
	switch {
	case ctx.Err() != nil: // the server is stopping, or has another reload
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
		if slices.ContainsFunc(s.cachedPaths(r, pathsByRule), approves) {
			continue
		}
		obstacle := fmt.Sprintf("too few approvers are eligible under its rule %q", r.Text)
		if r.Text != rules.WholeRule(r.Text) {
			obstacle += " (if a user with both roles approved in the first step, pawl void undoes that)"
		}
		return obstacle
	}
	return ""
}

func (s surveyor) cachedPaths(r desk.ResolvedRule, pathsByRule map[string][]approvalPath) []approvalPath {
	if _, found := pathsByRule[r.Text]; !found {
		pathsByRule[r.Text] = s.findPaths(r)
	}
	return pathsByRule[r.Text]
}

// describeLostAccess returns why this configuration wouldn't accept a stored approval, as the end of a sentence about
// it, or "".
func (s surveyor) describeLostAccess(
	req *driver.Request, approval driver.RequestEntry, pathsByRule map[string][]approvalPath,
) string {
	listed := s.desk.People().Find(desk.AuthorOf(req, approval))
	switch {
	case s.lacksCredential(approval):
		return fmt.Sprintf(" with the credential %q, which this configuration no longer has for that user",
			approval.Credential)
	case approval.Person != "" && listed == nil && !s.desk.People().HasName(approval.Person):
		return ", and is no longer listed in people"
	case approval.Credential == browserCredential || approval.Holder != approval.By:
		return "" // the user's roles came from a flag or an application
	}
	isOwnPath := func(path approvalPath) bool {
		if approval.Credential != access.UnnamedCredential {
			return path.Credential == approval.Credential
		}
		isForUser := path.Person == "" || path.Person == approval.By || listed != nil && path.Person == listed.Name
		return path.SignIn != "" && isForUser
	}
	for _, r := range s.desk.ResolvedRules() {
		if r.Text == approval.Rule && r.Role != "" && !slices.ContainsFunc(s.cachedPaths(r, pathsByRule), isOwnPath) {
			return fmt.Sprintf(", and can no longer approve with the role %q", r.Role)
		}
	}
	return ""
}

// lacksCredential reports whether an approval came from a named credential that is gone, or has another holder now.
func (s surveyor) lacksCredential(approval driver.RequestEntry) bool {
	if slices.Contains([]string{"", access.UnnamedCredential, browserCredential}, approval.Credential) {
		return false // direct access, a sign-in, or the local console
	}
	c, found := s.config.Credentials[approval.Credential]
	return !found || c.Principal != approval.Holder
}

func lostAccessWarning(req *driver.Request, approval driver.RequestEntry, loss string) string {
	const format = "%q approved %s%s; if that shouldn't count, run: %s"
	name := cmp.Or(approval.Person, approval.By)
	if req.ApprovedAt.IsZero() {
		return fmt.Sprintf(format, name, "pending requests", loss, "pawl void "+tenantFlag(req)+lastArgument(name))
	}
	return fmt.Sprintf(format, name, "an action that hasn't started", loss, revokeCommand(req))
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
