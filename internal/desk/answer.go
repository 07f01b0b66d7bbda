package desk

import (
	"context"
	"crypto/hmac"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// Answer records a person's yes or no to the request that the person saw. Repeating it changes nothing.
func (d *Desk) Answer(ctx context.Context, by Person, seen, why string, yes bool) (Review, error) {
	by, err := by.checked(why)
	if err != nil {
		return Review{}, err
	}
	name, _, _ := strings.Cut(seen, ".")
	id, err := rules.ParseID(name)
	if err != nil {
		return Review{}, driver.Errorf(driver.ErrInvalid, "an answer needs the value seen of the request that the person read; a request has it only if that person can answer, and otherwise has a note that says why")
	}
	what := rules.EntryNo
	if yes {
		what = rules.EntryYes
	}
	k, err := d.consider(ctx, id, func(k driver.Known) (driver.Step, error) { return d.answer(k, by, seen, by.entry(k, what, why)) })
	if err != nil {
		return Review{}, err
	}
	return d.review(by, k), nil
}

// answer decides what an answer changes.
func (d *Desk) answer(k driver.Known, by Person, seen string, e driver.RequestEntry) (none driver.Step, _ error) {
	if !d.within(k.Request) || k.Request.For.Tenant != by.Tenant {
		return none, notFound()
	}
	before := d.answerOf(by, k)
	if before == e.Type && rules.RequestStatus(k) != rules.RequestExpired && d.sees(by, k) {
		return none, nil
	}
	r, err := d.mayAnswer(by, k)
	if err != nil {
		return none, err
	}
	if before == "" && !hmac.Equal([]byte(seen), []byte(d.seen(k.Request, r, by))) { // [Q2] an earlier yes has shown it already
		return none, driver.Errorf(driver.ErrExpired, "%q hasn't seen %q as it is now, so nothing was answered; read the request again", by.Principal, k.Request.Use.Name)
	}
	e.Rule, e.People, e.Own = r.recorded(), r.People, by.asked(k.Request) != nil
	s := record(d.identity, k, e)
	if e.Type == rules.EntryNo {
		return d.revoking(s, k, by.Principal), nil
	}
	var people []string
	for _, yes := range counting(s.Request, r.recorded()) {
		if yes.Own {
			yes.By += " (own request)"
		}
		people = append(people, yes.By)
	}
	if len(people) < r.People {
		return s, nil
	}
	return granting(s, k, r, strings.Join(people, ", ")), nil
}

// mayAnswer returns the rule of k's request, or why a person can't answer it now.
func (d *Desk) mayAnswer(by Person, k driver.Known) (rule, error) {
	q, status := k.Request, rules.RequestStatus(k)
	r, err := d.qualifies(by, q)
	switch {
	case err != nil:
		return r, err
	case !rules.SameAction(d.identity, k, q):
		return r, refused(rules.ReasonUsed, "%v", reused(q.Use.Name))
	case status == rules.RequestExpired:
		return r, expired(k)
	case status == rules.RequestDenied || status == rules.RequestWithdrawn:
		return r, ended(q.Use.Name, k)
	case status != rules.RequestWaiting:
		return r, refused(rules.ReasonUsed, "%q is already approved, so this answer changed nothing; until it starts, you can revoke its grant", q.Use.Name)
	case !r.SelfApproval && by.asked(q) != nil: // [Q3]
		return r, by.asked(q)
	}
	for _, yes := range counting(q, r.recorded()) {
		if !spelling.Alike(yes.By, by.Principal) && by.mayHaveSent(yes) { // [Q3]
			return r, sameCredential(yes, "approved")
		}
	}
	return r, nil
}

// qualifies returns the rule of a request, or an error unless that rule asks people like this one.
func (d *Desk) qualifies(by Person, q *driver.Request) (rule, error) {
	r, err := d.rules.of(q.Intent)
	switch {
	case !by.Answers || by.Tenant != q.For.Tenant:
		err = refused("role", "an answer needs the right approve, and a person of the asker's tenant")
	case r.Free:
		err = refused("no_rule", "this action needs no answer; it is approved when its asker asks")
	case r.Role != "" && !slices.Contains(by.Scopes, r.Role):
		err = refused("role", "%q needs the role %q among the caller's scopes to answer this request", by.Principal, r.Role)
	}
	return r, err
}

// asked returns an error if the person can be the one who asked. Names count without case and identity provider, because taking two
// people for one is the safer mistake.
func (p Person) asked(q *driver.Request) error {
	if spelling.Alike(p.Principal, q.For.Principal) {
		return refused("own", "%q asked for this, so another person must answer", p.Principal)
	}
	for _, e := range q.Log {
		if e.Type == rules.EntryAsked && p.mayHaveSent(e) {
			return sameCredential(e, "asked")
		}
	}
	return nil
}

// mayHaveSent reports whether the person can have sent an entry under another name, with a credential that names any caller.
func (p Person) mayHaveSent(e driver.RequestEntry) bool {
	is := func(name string) bool {
		return name != "" && (spelling.Alike(name, e.By) || spelling.Alike(name, e.Holder))
	}
	program := p.Holder == "" && e.Holder == "" // many people can have their own tokens under one credential's name
	return is(p.Principal) || !p.SignsIn && (is(p.Holder) || program && p.Credential != "" && p.Credential == e.Credential)
}

func sameCredential(e driver.RequestEntry, did string) error {
	return refused("own", "this credential, or its holder, already %s as %q; another person must answer with another credential; if the credential's program signs people in itself, set signs_people_in for it", did, e.By)
}

// counting returns each yes that counts under a rule.
func counting(q *driver.Request, rule string) (found []driver.RequestEntry) {
	for i, e := range q.Log {
		if rules.Counts(q.Log, i, rule) {
			found = append(found, e)
		}
	}
	return found
}

// applying returns the rule of k's request: the present one while it waits, and otherwise the one that it ended under.
func (d *Desk) applying(k driver.Known) (name string, people int) {
	if rules.RequestStatus(k) == rules.RequestWaiting {
		if r, err := d.rules.of(k.Request.Intent); err == nil {
			return r.recorded(), r.People
		}
	}
	last := rules.LastRuled(k.Request.Log)
	return last.Rule, last.People
}

// answerOf returns the type of a person's answer that counts, or "".
func (d *Desk) answerOf(p Person, k driver.Known) string {
	theirs := func(e driver.RequestEntry) bool {
		return p.Tenant == k.Request.For.Tenant && spelling.Alike(e.By, p.Principal)
	}
	if last := rules.LastEntry(k.Request); last.Type == rules.EntryNo && theirs(last) {
		return rules.EntryNo
	}
	if rule, _ := d.applying(k); slices.ContainsFunc(counting(k.Request, rule), theirs) {
		return rules.EntryYes
	}
	return ""
}
