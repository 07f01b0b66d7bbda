package server

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
)

// This file finds the users who can approve an application's requests, although they aren't listed in people. The
// application might know such a user under another name, so Pawl couldn't detect self-approval [Q3].

// needsListedApprovers reports whether only the people list can link an approver to a requester.
func (p *process) needsListedApprovers() bool {
	return p.current().config.HasApplications() && p.desk().People().Domain() == ""
}

// requesterSuffices reports whether the requester's own approval would be enough for a rule anyway.
func requesterSuffices(onlyAsker, selfApproval bool, people int) bool {
	return onlyAsker || selfApproval && people == 1
}

// checkSignIns returns ErrMisconfigured if a user who signs in could approve under a second name. The server waits for
// it before it listens, so it doesn't compute the whole survey.
func (p *process) checkSignIns() error {
	return errors.Join(p.current().config.CheckSignIns(), p.checkUnlistedSignIns())
}

func (p *process) checkUnlistedSignIns() error {
	if !p.needsListedApprovers() {
		return nil
	}
	s := p.newSurveyor()
	var open []string
	for _, r := range p.desk().ResolvedRules() {
		if r.Free || requesterSuffices(r.OnlyAsker, r.SelfApproval, r.People) {
			continue
		}
		for _, method := range s.signInMethods() {
			if s.acceptsUnlistedUser(method, r) {
				open = append(open, fmt.Sprintf("%q, after a sign-in at %q", r.Text, method.name))
			}
		}
	}
	if open == nil {
		return nil
	}
	return driver.Errorf(driver.ErrMisconfigured,
		"users who aren't listed in people can approve an application's requests, "+
			"including their own if the application names them differently (under the rule %s); %s",
		strings.Join(open, "; and "), config.ListApproversAdvice)
}

// warnOfUnlistedCredentials warns if an unlisted user can approve with a credential. It is no error, because the
// operator or the application has chosen that user's name, and Pawl can't tell whether requests have the same one.
func (p *process) warnOfUnlistedCredentials() {
	surveyed := p.latestSurvey.Load()
	if surveyed == nil || !p.needsListedApprovers() {
		return
	}
	var names []string
	for _, r := range surveyed.Rules {
		if requesterSuffices(r.OnlyAsker, r.SelfApproval, r.People) {
			continue
		}
		for _, a := range r.Approvers {
			if a.Credential != "" && !p.desk().People().HasName(a.Person) {
				names = append(names, fmt.Sprintf("the credential %q", a.Credential))
			}
		}
	}
	if names == nil {
		return
	}
	slices.Sort(names)
	p.warn(fmt.Sprintf("users who aren't listed in people can approve an application's requests (through %s), "+
		"including their own if the application names them differently; list each approver with other_names, "+
		"and require a role that only people assigns, or set people_domain",
		strings.Join(slices.Compact(names), ", ")))
}
