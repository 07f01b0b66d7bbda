package desk

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/spelling"
)

// Request asks for the approval of one action.
type Request struct {
	ID     string
	Intent driver.Intent
	Why    string
	Wait   time.Duration
	Stop   <-chan struct{} // ends the wait early; can be nil

	// These are only for tool calls. See driver.Request.
	Ordered   string
	After     string
	Canceled  bool   // the call changes nothing but the request's CanceledAt
	Delivered string // an operation's status; the call changes nothing but the request's DeliveredAt or ErrorDeliveredAt
}

// longestLog ends a request that is asked again and again.
const longestLog = 100

// Ask returns the ID of a request's operation. The error is nil if the request has a grant, or its action has started.
func (d *Desk) Ask(ctx context.Context, by Person, r Request) (driver.OperationID, error) {
	by, err := by.checked(r.Why)
	use := driver.Use{Issuer: d.identity.Realm, Namespace: by.Tenant, Name: r.ID}
	q := &driver.Request{
		ID:      rules.OperationID(d.identity.Secret, use, by.Caller),
		Use:     use,
		For:     by.Caller,
		Intent:  r.Intent,
		Why:     r.Why,
		Ordered: r.Ordered,
		After:   r.After,
	}
	if err != nil {
		return q.ID, err
	}
	if err := cmp.Or(d.checkRequest(q), checkToolCall(r)); err != nil {
		return q.ID, err
	}
	if r.Canceled {
		return q.ID, d.annotate(ctx, q, d.markCanceled)
	}
	if r.Delivered != "" {
		return q.ID, d.annotate(ctx, q, func(k driver.Known) driver.Step { return d.markDelivered(k, r.Delivered) })
	}
	k, err := d.write(ctx, q, by, uncounted)
	if errors.Is(err, errUncounted) {
		k, err = d.writeCounted(ctx, q, by)
	}
	if err != nil {
		return q.ID, err
	}
	return q.ID, d.await(ctx, q, r, k)
}

// write records what a request changes, and returns what is known then.
func (d *Desk) write(ctx context.Context, q *driver.Request, by Person, c count) (driver.Known, error) {
	decide := func(k driver.Known) (driver.Step, error) { return d.ask(q, by, k, c) }
	if r, _ := d.rules.of(q.Intent); r.PerDay > 0 && c == uncounted {
		// A new request needs its quota slot before it can be written, and a read is the cheapest way to learn that it is new.
		k, err := d.find(ctx, q.ID)
		if err != nil {
			return k, err
		}
		if step, err := decide(k); step.Request == nil {
			return k, err
		}
	}
	return d.consider(ctx, q.ID, decide)
}

func (d *Desk) checkRequest(q *driver.Request) error {
	if err := rules.CheckID("the request's ID", q.Use.Name); err != nil {
		return err
	}
	switch flaw := spelling.Flaw(q.Use.Name); {
	case flaw != "": // [N3]
		text := fmt.Sprintf("the request's ID %+q has %s, and nothing was asked; use a clean one, such as %+q",
			q.Use.Name, flaw, cmp.Or(spelling.Clean(q.Use.Name), "ticket-42"))
		return &driver.Error{Class: driver.ErrInvalid, Reason: rules.ReasonName, Text: text}
	case q.Intent.Kind == "":
		return driver.Errorf(driver.ErrInvalid, "the request must have an intent")
	case !d.within(q):
		return refused(rules.ReasonKind, "this credential can't ask for the kind %s in this tenant", q.Intent.Kind)
	}
	return nil
}

// ask decides what a request changes. If that is nothing, result says why.
func (d *Desk) ask(q *driver.Request, by Person, k driver.Known, c count) (none driver.Step, _ error) {
	status := ""
	if k.Request != nil {
		status = rules.RequestStatus(k)
	}
	r, err := d.rules.of(q.Intent)
	if q.After != "" || k.Request != nil && k.Request.After != "" {
		r, err = d.rules.withPeople(q.Intent)
	}
	if err == nil {
		err = d.gate.CanPerform(q.Intent) // so that no person approves in vain
	}
	switch before := k.Request; {
	case k.Operation != nil || !rules.SameAction(d.identity, k, q) || status == rules.RequestApproved:
		return none, nil
	case status == rules.RequestExpired && (len(rules.RequestLog(k)) >= longestLog || !before.ApprovedAt.IsZero() && before.Epoch == k.Epoch.Number):
		return d.revoking(record(d.identity, k), k, byPawl), nil // an admission can still be under way
	case err != nil:
		return none, err
	case status == rules.RequestWaiting: // [Q7] even if the rule here is free
		return d.canceledAt(k, time.Time{}), nil
	case before != nil:
		r = d.rules.renewing(before, r)
	}
	if r, err = d.rules.counted(q.Intent, r, c); err != nil {
		return none, err
	}
	entry := d.entry(by, k, rules.EntryAsked, q.Why)
	entry.Rule, entry.People = r.recorded(), r.People
	s := driver.Step{StoreID: d.identity.StoreID, Request: new(*q)}
	s.Request.Log, s.Request.NoticeAt = []driver.RequestEntry{entry}, k.Now
	if k.Request != nil {
		s = record(d.identity, k, entry)
	}
	next := s.Request
	next.For, next.AskedAt, next.Epoch, next.AnswerBy = q.For, k.Now, k.Epoch.Number, k.Now.Add(r.AnswerWithin)
	next.CanceledAt = time.Time{}
	if !r.Free {
		s.Grant, next.ApprovedAt, s.MaxWaiting = nil, time.Time{}, r.MaxWaiting
		return s, nil
	}
	if k.Request == nil {
		next.Told, next.NoticeAt = 1, time.Time{}
	}
	return granting(s, k, r, "the rule "+r.recorded()), nil
}

// await returns the result of a request when it has one, or when the wait is over.
func (d *Desk) await(ctx context.Context, q *driver.Request, r Request, k driver.Known) error {
	result := d.result(q, k)
	if driver.ClassOf(result) != driver.ErrPending || r.Wait <= 0 {
		return result
	}
	ctx, cancel := context.WithTimeout(ctx, r.Wait)
	defer cancel()
	waiter := d.gate.NewWaiter(q.ID)
	defer waiter.Close()
	for driver.ClassOf(result) == driver.ErrPending && waiter.Sleep(ctx, r.Stop, driver.Progress{Waiting: true}) {
		if written := waiter.Written(); written != nil {
			result = d.result(q, *written)
		} else if latest, err := d.find(ctx, q.ID); err == nil { // the request outlasts an outage
			result = d.result(q, latest)
		}
	}
	return result
}

// result returns nil if a request was approved.
func (d *Desk) result(q *driver.Request, k driver.Known) error {
	name, o := q.Use.Name, k.Operation
	switch {
	case !rules.SameAction(d.identity, k, q):
		return reused(name)
	case o != nil && o.Status != driver.Revoked:
		return nil // Execute returns the operation
	case o != nil:
		return ended(name, k)
	case k.Request == nil:
		return driver.Errorf(driver.ErrUnavailable, "the store has lost the request %q, as after a restore; ask again", name)
	}
	switch rules.RequestStatus(k) {
	case rules.RequestApproved:
		return nil
	case rules.RequestExpired:
		return expired(k)
	}
	hint := d.rules.hint(q.Intent)
	if r, err := d.rules.of(q.Intent); err == nil && r.PerDay > 0 && k.Request.After == "" {
		hint = fmt.Sprintf("; only %d such actions a day need no approval", r.PerDay)
	}
	return driver.Errorf(driver.ErrPending, "%q waits for approval until %s, and nothing has run; ask again with the same ID%s",
		name, k.Request.AnswerBy.Format(time.RFC3339), hint)
}

func reused(name string) error {
	return driver.Errorf(driver.ErrKeyReused, "the ID %q is in use for another intent or caller, and its action may have run; "+
		"if that request is wrong and hasn't run, withdraw it first, and then ask as %q", name, rules.NextID(name))
}

func expired(k driver.Known) error {
	log := rules.RequestLog(k)
	return rules.RequestExpiry(k.Request.Use.Name, log[len(log)-1].Why)
}

// ended returns the error of a request whose ID is revoked.
func ended(name string, k driver.Known) error {
	how := "was withdrawn or revoked"
	switch last := rules.LastEntry(cmp.Or(k.Request, &driver.Request{})); last.Type {
	case rules.EntryNo:
		return refused(rules.ReasonRevoked, "%q was denied by %q: %q; nothing ran under this ID, and nothing will", name, last.By, cmp.Or(last.Why, "no reason given"))
	case rules.EntryExpired:
		how = "has expired, because " + last.Why
	}
	return refused(rules.ReasonRevoked, "%q %s; nothing ran under this ID, and nothing will; if the action is still wanted, ask as %q", name, how, rules.NextID(name))
}

// Withdraw ends a person's own request, unless its action has started.
func (d *Desk) Withdraw(ctx context.Context, by Person, id, why string) (Review, error) {
	by, err := by.checked(why)
	if err != nil {
		return Review{}, err
	}
	k, err := d.named(ctx, by, id)
	if err != nil {
		return Review{}, err
	}
	k, err = d.consider(ctx, k.Request.ID, func(k driver.Known) (none driver.Step, _ error) {
		switch q, o := k.Request, k.Operation; {
		case q == nil:
			return none, notFound()
		case !q.For.SameIdentity(by.Caller):
			return none, refused(rules.ReasonCaller, "only its asker can withdraw %q; deny it, or revoke its grant", q.Use.Name)
		case o == nil: // Erase keeps who revoked a grant, and must leave nothing of the caller
			return d.revoking(record(d.identity, k, by.entry(k, rules.EntryWithdrawn, why)), k, byAsker), nil
		case o.Status != driver.Revoked:
			return none, refused(rules.ReasonUsed, "the grant of %q was used, so the request can't be withdrawn; its operation %s is %s", q.Use.Name, o.ID, o.Status)
		}
		return none, nil
	})
	if err != nil {
		return Review{}, err
	}
	return d.review(by, k), nil
}
