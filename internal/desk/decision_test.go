package desk

import (
	"slices"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/memstore"
)

func newDesk(t *testing.T, r Rule) *Desk {
	t.Helper()
	store, err := memstore.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	gate, err := core.New(t.Context(), store, core.Config{Passive: true}, nil)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = gate.Close() })
	r.Kind = "deploy"
	d, err := New(gate, []Rule{r})
	if err != nil {
		t.Fatal(err)
	}
	return d
}

func newUser(name string, roles ...string) User {
	return User{Caller: driver.Caller{Principal: name, Tenant: "a", Scopes: roles}, CanDecide: true}
}

// withCredential returns the person with a credential, whose own principal is holder.
func (p User) withCredential(credential, holder string) User {
	p.Credential = credential
	p.Holder = holder
	return p
}

func (p User) with(change func(*User)) User {
	change(&p)
	return p
}

// pendingRequest returns a request whose log has the requester's submission, followed by entries.
func pendingRequest(requester User, entries ...driver.RequestEntry) driver.Known {
	known := driver.Known{Now: time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)}
	known.Request = &driver.Request{
		Use:      driver.Use{Namespace: "a", Name: "ticket-42"},
		For:      requester.Caller,
		Intent:   driver.Intent{Kind: "deploy", Details: "{}"},
		AskedAt:  known.Now,
		AnswerBy: known.Now.Add(time.Hour),
		Log:      append([]driver.RequestEntry{requester.newEntry(known, rules.EntryAsked, "")}, entries...),
	}
	return known
}

func approvalBy(p User, rule string) driver.RequestEntry {
	e := p.newEntry(driver.Known{}, rules.EntryApproval, "")
	e.Rule = rule
	return e
}

func TestOnlyEligibleIndependentUsersCanDecide(t *testing.T) { // [Q3]
	alice, bob, carol := newUser("alice"), newUser("bob"), newUser("carol")
	signsIn := func(p *User) { p.AuthenticatesUsers = true }
	asked, askedByApp := pendingRequest(alice), pendingRequest(alice.withCredential("app", ""))
	approvedByApp := pendingRequest(alice, approvalBy(bob.withCredential("app", ""), "deploy: 2 people"))
	subject := func(p *User) { p.Subject = "u-1" }
	onlyAsker, askedByAgent := Rule{OnlyAsker: true}, pendingRequest(alice.withCredential("t", "alice"))
	late := pendingRequest(alice)
	late.Now = late.Request.AnswerBy.Add(time.Microsecond)
	for name, c := range map[string]struct {
		rule   Rule
		k      driver.Known
		by     User
		reason string
	}{
		"another person":      {k: asked, by: bob},
		"without the right":   {k: asked, by: bob.with(func(p *User) { p.CanDecide = false }), reason: "role"},
		"of another tenant":   {k: asked, by: bob.with(func(p *User) { p.Tenant = "b" }), reason: "role"},
		"with the role":       {rule: Rule{Role: "lead"}, k: asked, by: newUser("bob", "lead")},
		"with another role":   {rule: Rule{Role: "lead"}, k: asked, by: newUser("bob", "Lead"), reason: "role"},
		"a free action":       {rule: Rule{Free: true}, k: asked, by: bob, reason: "no_rule"},
		"after the deadline":  {k: late, by: bob, reason: "expired"},
		"the asker":           {k: asked, by: alice, reason: "own"},
		"the asker, allowed":  {rule: Rule{SelfApproval: true}, k: asked, by: alice},
		"the asker, in upper": {k: asked, by: newUser("ALICE"), reason: "own"},
		"the asker, of another identity provider": {
			k: asked, by: alice.with(func(p *User) { p.IdentityProvider = "x" }), reason: "own",
		},
		"the asker's credential":            {k: askedByApp, by: bob.withCredential("app", ""), reason: "own"},
		"the same, if it signs people in":   {k: askedByApp, by: bob.withCredential("app", "").with(signsIn)},
		"another credential":                {k: askedByApp, by: bob.withCredential("other", "")},
		"a credential that the asker holds": {k: asked, by: bob.withCredential("other", "alice"), reason: "own"},
		"the holder of the asker's":         {k: pendingRequest(alice.withCredential("app", "bob")), by: bob, reason: "own"},
		"own tokens under one name":         {k: pendingRequest(alice.withCredential("sso", "alice")), by: bob.withCredential("sso", "bob")},
		"the credential of an earlier yes": {
			rule: Rule{People: 2}, k: approvedByApp, by: carol.withCredential("app", ""), reason: "own",
		},
		"an unverified address":          {k: asked, by: bob.with(func(p *User) { p.Unverified = true }), reason: "role"},
		"the asker, under a new address": {k: pendingRequest(alice.with(subject)), by: bob.with(subject), reason: "own"},
		"the same subject at another provider": {
			k:  pendingRequest(alice.with(subject)),
			by: bob.with(subject).with(func(p *User) { p.IdentityProvider = "x" }),
		},
		"only the asker, with her own token":                   {rule: onlyAsker, k: askedByApp, by: alice.withCredential("phone", "alice")},
		"only the asker, by the program that asked":            {rule: onlyAsker, k: askedByApp, by: alice.withCredential("app", ""), reason: "own"},
		"only the asker, by another program":                   {rule: onlyAsker, k: askedByApp, by: alice.withCredential("bot", ""), reason: "own"},
		"only the asker, by the token that she gave her agent": {rule: onlyAsker, k: askedByAgent, by: alice.withCredential("t", "alice"), reason: "own"},
		"only the asker, after a sign-in":                      {rule: onlyAsker, k: askedByAgent, by: alice.withCredential("t", "alice").with(signsIn)},
		"the same, under an earlier rule":                      {rule: Rule{People: 3}, k: approvedByApp, by: carol.withCredential("app", "")},
	} {
		_, err := newDesk(t, c.rule).checkCanDecide(c.by, c.k)
		if driver.ReasonOf(err) != c.reason {
			t.Errorf("%s: got %v, want the reason %q", name, err, c.reason)
		}
	}
}

func TestOnlyDistinctCurrentApprovalsCount(t *testing.T) { // [Q4] [Q7]
	const rule = "deploy: 2 people"
	d := newDesk(t, Rule{People: 2})
	alice, bob, carol := newUser("alice"), newUser("bob"), newUser("carol")
	askedAgain := alice.newEntry(driver.Known{}, rules.EntryAsked, "")
	for name, c := range map[string]struct {
		k            driver.Known
		answer, want string // Carol's, and what it changes
	}{
		"the first yes":            {pendingRequest(alice), rules.EntryApproval, "recorded"},
		"the last yes":             {pendingRequest(alice, approvalBy(bob, rule)), rules.EntryApproval, "granted by bob, carol"},
		"her second yes":           {pendingRequest(alice, approvalBy(carol, rule)), rules.EntryApproval, "nothing"},
		"the same, in upper case":  {pendingRequest(alice, approvalBy(newUser("Carol"), rule)), rules.EntryApproval, "nothing"},
		"a yes under another rule": {pendingRequest(alice, approvalBy(bob, "deploy: 3 people")), rules.EntryApproval, "recorded"},
		"a yes before it was asked again": {
			pendingRequest(alice, approvalBy(bob, rule), askedAgain), rules.EntryApproval, "recorded",
		},
		"her yes before it was asked again": {
			pendingRequest(alice, approvalBy(carol, rule), askedAgain, approvalBy(bob, rule)),
			rules.EntryApproval, "granted by bob, carol",
		},
		"a no after a yes":   {pendingRequest(alice, approvalBy(bob, rule)), rules.EntryDenial, "revoked"},
		"a no after her yes": {pendingRequest(alice, approvalBy(carol, rule)), rules.EntryDenial, "revoked"},
	} {
		step, err := d.planDecision(c.k, carol, d.seenToken(c.k.Request, d.rules()[0], carol),
			carol.newEntry(c.k, c.answer, ""), &duplicateWarning{})
		if got := effectOf(step); err != nil || got != c.want {
			t.Errorf("%s: got %s and %v, want %s", name, got, err, c.want)
		}
	}
	known := pendingRequest(alice)
	step, err := d.planDecision(known, carol, d.seenToken(known.Request, d.rules()[0], bob),
		carol.newEntry(known, rules.EntryApproval, ""), &duplicateWarning{})
	if driver.ClassOf(err) != driver.ErrExpired || effectOf(step) != "nothing" { // [Q2]
		t.Errorf("a yes to what Bob saw: got %s and %v", effectOf(step), err)
	}
}

func effectOf(s driver.Step) string {
	switch {
	case s.Revocation != nil:
		return "revoked"
	case s.Grant != nil:
		return "granted by " + s.Grant.By
	case s.Request != nil:
		return "recorded"
	}
	return "nothing"
}

func (p User) withExtraNames(email, username string) User {
	p.Email = email
	p.Username = username
	return p
}

func TestExtraNamesBlockOnlyApprovals(t *testing.T) { // [Q3]
	const twoPeople = "deploy: 2 people"
	alice, byEmail, byUsername := newUser("alice"), newUser("dave@example.com"), newUser("dave")
	dave := newUser("u-1").withExtraNames("Dave@example.com", "dave")
	otherClient := newUser("u-2").withExtraNames("dave@example.com", "")
	people, err := NewPeople([]ListedUser{{Name: "okafor", Tenant: "a", OtherNames: []string{"dave@example.com"}}}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct {
		k  driver.Known
		by User
	}{
		"the approver's email":            {pendingRequest(byEmail), dave},
		"the approver's username":         {pendingRequest(byUsername), dave},
		"the requester's email":           {pendingRequest(dave), byEmail},
		"the requester's username":        {pendingRequest(dave), byUsername},
		"the email in both tokens":        {pendingRequest(dave), otherClient},
		"an email in the list":            {pendingRequest(newUser("okafor")), dave},
		"the requesting token's holder":   {pendingRequest(alice.withCredential("app", "dave")), dave},
		"the approving token's holder":    {pendingRequest(dave), alice.withCredential("app", "dave")},
		"the first approver's extra name": {pendingRequest(alice, approvalBy(dave, twoPeople)), byEmail},
		"the next approver's extra name":  {pendingRequest(alice, approvalBy(byEmail, twoPeople)), dave},
	} {
		t.Run(name, func(t *testing.T) {
			d := newDesk(t, Rule{People: 2})
			d.SetPeople(people)
			review := d.buildReview(c.by, c.k)
			if !slices.Equal(review.Can, []string{CanDeny}) || review.YourAnswer != "" {
				t.Errorf("can is %q, and the user's decision is %q", review.Can, review.YourAnswer)
			}
			_, err := d.planDecision(c.k, c.by, review.Seen, c.by.newEntry(c.k, rules.EntryApproval, ""),
				&duplicateWarning{})
			if driver.ReasonOf(err) != "own" {
				t.Errorf("the approval got %v", err)
			}
			denial := c.by.newEntry(c.k, rules.EntryDenial, "")
			step, err := d.planDecision(c.k, c.by, review.Seen, denial, nil)
			if err != nil || effectOf(step) != "revoked" || denial.Email != "" {
				t.Errorf("the denial %+v got %s and %v", denial, effectOf(step), err)
			}
		})
	}
}

func TestExtraNamesGrantNothing(t *testing.T) { // [Q3] [S1]
	people, err := NewPeople([]ListedUser{
		{Name: "alice", Tenant: "a", Roles: []string{"lead"}},
		{Name: "nina", Tenant: "hq", AnswersFor: []string{"a"}},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	eve := newUser("eve").withExtraNames("alice", "alice")
	outsider := eve.withExtraNames("nina", "nina").with(func(p *User) { p.Tenant = "hq" })
	for name, c := range map[string]struct {
		rule Rule
		by   User
	}{
		"a confirmation": {Rule{OnlyAsker: true}, eve},
		"a role":         {Rule{Role: "lead", SelfApproval: true}, eve},
		"a tenant":       {Rule{}, outsider},
	} {
		d := newDesk(t, c.rule)
		d.SetPeople(people)
		known := pendingRequest(newUser("alice"))
		_, err := d.checkCanDecide(c.by, known)
		if driver.ReasonOf(err) != "role" || d.canRead(c.by, known) {
			t.Errorf("%s: got %v; visible: %t", name, err, d.canRead(c.by, known))
		}
	}
}

func TestSelfApprovalByExtraNameIsRecorded(t *testing.T) { // [Q3]
	d := newDesk(t, Rule{SelfApproval: true})
	known, user := pendingRequest(newUser("dave")), newUser("u-1").withExtraNames("", "dave")
	step, err := d.planDecision(known, user, d.buildReview(user, known).Seen,
		user.newEntry(known, rules.EntryApproval, ""), &duplicateWarning{})
	if got := effectOf(step); err != nil || got != "granted by u-1 (own request)" {
		t.Errorf("got %s and %v", got, err)
	}
}

func TestLaterListLinksStoredExtraNames(t *testing.T) { // [Q3]
	const rule = "deploy: 3 people"
	d := newDesk(t, Rule{People: 3})
	known := pendingRequest(newUser("alice"), approvalBy(newUser("bob"), rule),
		approvalBy(newUser("u-1").withExtraNames("a@example.com", ""), rule),
		approvalBy(newUser("u-2").withExtraNames("b@example.com", ""), rule))
	people, err := NewPeople([]ListedUser{
		{Name: "alice", OtherNames: []string{"a@example.com"}},
		{Name: "bob", OtherNames: []string{"b@example.com"}},
	}, nil)
	if err != nil {
		t.Fatal(err)
	}
	d.SetPeople(people)
	if got := d.validApprovals(known.Request, rule); len(got) != 1 {
		t.Errorf("these approvals count: %+v", got)
	}
}
