package desk

import (
	"errors"
	"fmt"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/text/lookalike"
)

// A rule with ThenRole has two steps. Each approval records its step, and counts only there. The steps share one list
// of valid approvals, so the checks that make approvers distinct cover both [Q22].

// stepsOf returns the steps of the given rules, in order. A rule without ThenRole is its own only step.
func stepsOf(list ...rule) (steps []rule) {
	for _, r := range list {
		steps = append(steps, r)
		if r.ThenRole != "" {
			r.isSecondStep = true
			steps = append(steps, r)
		}
	}
	return steps
}

// step returns the rule with the Role and People of the step that r stands for.
func (r rule) step() Rule {
	if r.isSecondStep {
		r.Role, r.People, r.ThenRole = r.ThenRole, 1, ""
	}
	return r.Rule
}

// totalPeople returns the number of approvers in all steps.
func (r rule) totalPeople() int {
	if r.ThenRole != "" {
		return r.People + 1
	}
	return r.People
}

// checkSteps validates ThenRole.
func (r rule) checkSteps() error {
	const key = "then_role (ThenRole in Go)"
	switch flaw := lookalike.DescribeNonNormalized(r.ThenRole); {
	case r.ThenRole == "":
		return nil
	case r.Free || r.requesterCanApprove():
		return errors.New(key + " can't be combined with free, self_approval, or only_asker")
	case r.Role == "" || r.Role == r.ThenRole:
		return errors.New(key + " needs a different role for the first step; set role")
	case flaw != "":
		return fmt.Errorf("%s has %s", key, flaw)
	case parseStoredRule(r.storedText(), r.People).ThenRole != r.ThenRole:
		return errors.New("the name of a role reads like a step of the rule; rename it")
	}
	r.isSecondStep = true
	return rules.CheckText("the rule", r.storedText())
}

// stepFor returns the step of a rule in which a user decides. That is the step of the user's approval, if there is one.
// Otherwise, it is the open step, unless the user is eligible only for the other.
func (d *Desk) stepFor(user User, req *driver.Request, open rule) rule {
	if open.ThenRole == "" {
		return open
	}
	other := open
	other.isSecondStep = !open.isSecondStep
	approvedOther := slices.ContainsFunc(d.validApprovals(req, other.storedText()), func(e driver.RequestEntry) bool {
		return e.Rule == other.storedText() && d.People().isSameUser(namesOf(e), user.names())
	})
	if approvedOther || d.checkEligible(user, req, open) != nil && d.checkEligible(user, req, other) == nil {
		return other
	}
	return open
}

// checkTurn returns an error if the user's step isn't the open one, unless the user has an approval to retract.
func (d *Desk) checkTurn(user User, req *driver.Request, step, open rule) error {
	switch {
	case step.isSecondStep == open.isSecondStep, d.hasApproved(user, req, step.storedText()):
		return nil
	case step.isSecondStep:
		return errRefused("role", "an approver with the role %q decides first, and then one with the role %q",
			step.Role, step.ThenRole)
	}
	return errRefused("role", "the first step is complete, so an approver with the role %q decides now", step.ThenRole)
}

// ForfeitedRole returns the second role of a request's rule if the user has it, but would approve in the first step,
// and so couldn't approve in the second. Otherwise, it returns "".
func (d *Desk) ForfeitedRole(user User, review Review) string {
	r := parseStoredRule(review.Rule, review.People-1)
	if len(review.Approved) < r.People && slices.Contains(d.People().Roles(user.Caller, user.Groups), r.ThenRole) {
		return r.ThenRole
	}
	return ""
}
