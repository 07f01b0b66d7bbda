package storetest

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func approvalChecks() checks {
	return checks{
		"a guarded kind needs the grant of a request":     guardedKinds,
		"a step is written completely or not at all":      wholeSteps,
		"each of many answers is kept":                    manyAnswers,
		"a request's revocation competes with admissions": revocationRace,
		"only so many requests of one identity wait":      waitingLimit,
		"requests are listed by their stage":              requestStages,
		"requests are listed in pages":                    requestPages,
		"requests are listed by their notices":            requestNotices,
		"requests are erased and purged":                  requestRetention,
		"requests and guards remain":                      requestsRemain,
		"requests are found by their intents":             matchedRequests,
		"operations are found by their intents":           matchedOperations,
		"a search for intents reads a limited period":     matchedPeriods,
		"the same action is never ruled out":              screened,
		"the largest tool call is kept whole":             largestToolCall,
	}
}

// guard guards the kind of the tests through one store and returns the other one, or skips the test.
func (w *world) guard() driver.Approver {
	w.Helper()
	b, ok := w.b.(driver.Approver)
	if !ok {
		w.Skip("the store keeps no requests for approval")
	}
	w.must(b.Guard(w.Context(), []string{credit().Kind}))
	return w.a.(driver.Approver)
}

// edit changes the step that leaves a request as it is, or that asks for it.
type edit func(*driver.Step, driver.Known)

func (w *world) step(name string, edits ...edit) func(driver.Known) (driver.Step, error) {
	n := w.under(name)
	return func(k driver.Known) (driver.Step, error) {
		s := driver.Step{StoreID: n.StoreID, Grant: k.Grant, Request: &driver.Request{
			ID: n.ID, Use: n.Use, For: n.Caller, Intent: n.Intent, Why: "$1 'é' \\ <b>\n", AskedAt: k.Now, Epoch: k.Epoch.Number, AnswerBy: k.Now.Add(2 * time.Hour),
		}}
		if k.Request != nil {
			*s.Request = *k.Request
		}
		s.Request.Log = append(slices.Clone(s.Request.Log), driver.RequestEntry{At: k.Now, Type: "yes", By: "Bob", Credential: "app", Rule: "rule", People: 2, Own: true})
		for _, edit := range edits {
			edit(&s, k)
		}
		return s, nil
	}
}

func (w *world) under(name string) driver.NewOperation {
	return w.request(w.approval(name).Use, driver.TermsStored)
}

// consider writes a step through one of the two stores, by the number i.
func (w *world) consider(i int, name string, edits ...edit) driver.Known {
	w.Helper()
	k, err := []driver.Store{w.a, w.b}[i%2].(driver.Approver).Consider(w.Context(), w.under(name).ID, w.step(name, edits...))
	if err != nil {
		w.Errorf("Consider: %v", err)
	}
	return k
}

func (w *world) approve(s *driver.Step, k driver.Known) {
	s.Grant, s.Request.ApprovedAt = new(w.approval(s.Request.Use.Name).At(k.Now, k.Epoch.Number)), k.Now
}

func (w *world) deny(s *driver.Step, k driver.Known) {
	if k.Request = s.Request; k.Operation != nil {
		s.Request = nil
		return
	}
	s.Revocation = new(rules.RequestRevocation(w.a.Identity(), k, "Bob", "no"))
}

func requestNames(list []driver.Known) (names []string) {
	for _, k := range list {
		names = append(names, k.Request.Use.Name)
	}
	return names
}

// asked returns the sorted names of the requests that a filter selects.
func (w *world) asked(f driver.RequestFilter) []string {
	w.Helper()
	page, err := w.b.(driver.Approver).Requests(w.Context(), f)
	w.must(err)
	return slices.Sorted(slices.Values(requestNames(page.Items)))
}

func guardedKinds(w *world) { // [Q5]
	earlier, beside, since := w.issued("earlier"), w.issued("beside"), w.find(driver.OperationID{}).Epoch.Since
	w.admit(w.keyed("before"))
	a := w.guard()
	w.consider(0, "beside")
	signed := w.signed("signed", since, since.Add(time.Hour))
	for why, n := range map[string]driver.NewOperation{"a key": w.keyed("k"), "a signed grant": signed, "an earlier grant": earlier, "a request that waits": beside} {
		w.notAdmitted(why, n)
	}
	w.consider(0, "waiting")
	other := w.approval("waiting")
	other.Intent.Kind = "mail.send"
	for _, i := range []driver.Issuance{w.approval("new"), other} {
		if k, err := w.a.Issue(w.Context(), i); err != nil || k.Grant != nil {
			w.Errorf("Issue of %s: got the grant %v, error = %v", i.Use.Name, k.Grant, err)
		}
	}
	w.consider(1, "waiting", w.approve)
	w.admit(w.under("waiting"))
	mail := w.keyed("mail")
	mail.Intent = other.Intent
	w.admit(mail)

	w.must(a.Guard(w.Context(), []string{"z", "b"}))
	w.notAdmitted("a key after other kinds were guarded", w.keyed("k"))
	w.must(a.Release(w.Context(), credit().Kind))
	kinds, err := a.Guarded(w.Context())
	w.must(err)
	w.equal("the guarded kinds", kinds, []string{"b", "z"})
	w.admit(w.keyed("k"))
	w.admit(signed)
	w.guard()
	w.notAdmitted("a key after the kind was guarded again", w.keyed("again"))
}

func wholeSteps(w *world) { // [Q4]
	a, id, refusal := w.guard(), w.under("r").ID, errors.New("refused")
	_, err := a.Consider(w.Context(), id, func(k driver.Known) (driver.Step, error) {
		s, _ := w.step("r", w.approve)(k)
		return s, refusal
	})
	w.consider(0, "r", w.approve, func(s *driver.Step, _ driver.Known) { s.StoreID[0]++ })
	if k := w.find(id); !errors.Is(err, refusal) || k.Request != nil || k.Grant != nil {
		w.Fatalf("after a refusal and a step for another store: %+v, error = %v", k, err)
	}
	forget := func(s *driver.Step, _ driver.Known) { s.Grant, s.Request.ApprovedAt = nil, time.Time{} }
	rename := func(s *driver.Step, k driver.Known) { w.approve(s, k); s.Grant.By = "Carol" }
	for _, change := range []edit{forget, w.approve, rename, forget, w.deny} {
		var want driver.Step
		returned := w.consider(0, "r", change, func(s *driver.Step, _ driver.Known) { want = *s })
		for _, k := range []driver.Known{returned, w.find(id)} {
			w.equal("request, grant, and revocation", []any{k.Request, k.Grant, k.Operation != nil}, []any{want.Request, want.Grant, want.Revocation != nil})
		}
	}
	w.equal("the status", w.operation(id).Status, driver.Revoked)
}

func manyAnswers(w *world) {
	w.guard()
	race(20, func(i int) { w.consider(i, "r") })
	w.equal("the entries", len(w.find(w.under("r").ID).Request.Log), 20)
}

func revocationRace(w *world) { // [Q4]
	w.guard()
	for round := range 10 {
		name, admitted := fmt.Sprint(round), false
		w.consider(0, name, w.approve)
		race(2, func(i int) {
			if i == round%2 {
				w.consider(1, name, w.deny)
			} else {
				_, admitted, _ = w.a.Admit(w.Context(), w.under(name))
			}
		})
		if k := w.find(w.under(name).ID); k.Operation == nil || admitted != (k.Operation.Status == driver.Admitted) || admitted != (len(k.Request.Log) == 1) {
			w.Fatalf("admitted = %v, with the operation %+v and the log %+v", admitted, k.Operation, k.Request.Log)
		}
	}
}

func waitingLimit(w *world) { // [Q10]
	w.guard()
	limit := func(s *driver.Step, _ driver.Known) { s.MaxWaiting = 3 }
	w.consider(0, "approved", w.approve)
	w.consider(0, "denied", w.deny)
	w.consider(0, "~ another's", func(s *driver.Step, _ driver.Known) { s.Request.For.IdentityProvider = "other" })
	race(12, func(i int) { w.consider(i, fmt.Sprint(i), limit) })
	waiting := w.asked(driver.RequestFilter{Stage: driver.StageWaiting})
	w.equal("requests that wait, with another identity's", len(waiting), 4)
	w.equal("entries of a request that waits already", len(w.consider(0, waiting[0], limit).Request.Log), 2)
	w.pass(2 * time.Hour)
	w.equal("a request after the others expired", w.consider(0, "later", limit).Request != nil, true)
}

func requestStages(w *world) { // [Q8, Q9]
	a := w.guard()
	check := func(when string, age time.Duration, waiting, approved []string) {
		for range 2 { // a purge can tidy the indexes
			n, oldest, err := a.CountWaiting(w.Context())
			w.equal(when+": number and age", []any{n, oldest.Truncate(time.Hour), err}, []any{len(waiting), age, nil})
			w.equal(when+": waiting", w.asked(driver.RequestFilter{Stage: driver.StageWaiting}), waiting)
			w.equal(when+": approved", w.asked(driver.RequestFilter{Stage: driver.StageApproved}), approved)
			_, err = w.a.Purge(w.Context(), 10)
			w.must(err)
		}
	}
	w.consider(0, "invalidated")
	w.consider(0, "invalidated grant", w.approve)
	_, err := w.a.RaiseEpoch(w.Context())
	w.must(err)
	w.consider(0, "waiting")
	w.consider(0, "approved", w.approve)
	w.consider(0, "used", w.approve)
	w.admit(w.under("used"))
	_, err = w.a.Revoke(w.Context(), rules.RequestRevocation(w.a.Identity(), w.consider(0, "revoked"), "Bob", ""))
	w.must(err)
	check("at first", 0, []string{"waiting"}, []string{"approved"})
	w.pass(time.Hour)
	check("when the grant expires", time.Hour, []string{"waiting"}, nil)
	w.pass(time.Hour)
	check("when the request expires", 0, nil, nil)
	w.equal("all requests", len(w.asked(driver.RequestFilter{})), 6)
}

func requestPages(w *world) {
	a := w.guard()
	for i, name := range []string{"a", "b", "c"} {
		w.consider(0, name, func(s *driver.Step, k driver.Known) {
			q := s.Request
			q.AskedAt, q.Intent.Kind, q.For.Tenant, q.For.Principal = k.Now.Add(-time.Duration(i)*time.Minute), "k"+name, "t"+name, "p"+name
		})
	}
	for _, stage := range []driver.Stage{0, driver.StageWaiting} {
		first, err := a.Requests(w.Context(), driver.RequestFilter{Stage: stage, Limit: 2})
		w.must(err)
		w.equal("the first page", requestNames(first.Items), []string{"a", "b"})
		for _, f := range []driver.RequestFilter{{Cursor: first.Next}, {Kinds: []string{"kc"}}, {Tenants: []string{"tc"}}, {Principals: []string{"pc"}}} {
			f.Stage = stage
			w.equal(fmt.Sprintf("%+v", f), w.asked(f), []string{"c"})
		}
		w.equal("of no tenant", w.asked(driver.RequestFilter{Stage: stage, Tenants: []string{}}), []string{})
	}
}

func requestNotices(w *world) {
	a := w.guard()
	w.consider(0, "told")
	for name, due := range map[string]time.Duration{"first": -time.Hour, "second": 0, "later": time.Hour, "failed": time.Hour} {
		w.consider(0, name, func(s *driver.Step, k driver.Known) {
			if s.Request.NoticeAt = k.Now.Add(due); name == "failed" {
				s.Request.Problem = "status 500"
			}
		})
	}
	for failed, want := range map[bool][]string{false: {"first", "second"}, true: {"failed"}} {
		found, err := a.RequestNotices(w.Context(), failed, 10)
		w.must(err)
		w.equal(fmt.Sprint("failed = ", failed), requestNames(found), want)
	}
}

func requestRetention(w *world) { // [P1, P3]
	w.guard()
	w.consider(0, "unanswered")
	w.consider(0, "unused", w.approve)
	w.consider(0, "running", w.approve)
	w.admit(w.under("running"))
	w.consider(0, "denied", w.deny)
	w.must(w.a.Erase(w.Context(), w.consider(0, "erased", w.deny).Request.ID, []byte("hashes")))
	purge := func(after time.Duration, limit int, want driver.PurgeReport, left int) {
		w.pass(after)
		got, err := w.a.Purge(w.Context(), limit)
		w.equal("the report, and the requests that are left", []any{got, err, len(w.asked(driver.RequestFilter{}))}, []any{want, nil, left})
	}
	w.equal("after Erase", w.asked(driver.RequestFilter{}), []string{"denied", "running", "unanswered", "unused"})
	purge(w.tm.RetainOperations+2*time.Hour-time.Microsecond, 10, driver.PurgeReport{Operations: 2, Grants: 1}, 3)
	purge(time.Microsecond, 1, driver.PurgeReport{Requests: 1, More: true}, 2)
	purge(0, 10, driver.PurgeReport{Requests: 1}, 1)
}

func requestsRemain(w *world) {
	w.guard()
	want := w.consider(0, "r", w.approve)
	if w.Durable {
		w.must(errors.Join(w.a.Close(), w.b.Close()))
	}
	w.a, w.b = w.open(), w.open()
	w.equal("the request", w.find(want.Request.ID).Request, want.Request)
	w.notAdmitted("a key", w.keyed("k"))
	w.admit(w.under("r"))
}

func largestToolCall(w *world) {
	a := w.guard()
	const text = `é<\\\"\n` // a store's own JSON can escape each of these
	content := strings.Repeat(text, (rules.MaxToolDetails-len(`{"a":1,"z":""}`))/len(text))
	intent := driver.Intent{Kind: "mcp.call", Details: `{"a":1,"z":"` + content + `"}`}
	w.must(a.Guard(w.Context(), []string{intent.Kind}))
	var want driver.Request
	w.consider(0, "large", w.approve, func(s *driver.Step, k driver.Known) {
		s.Grant.Intent = intent
		s.Request.Intent = intent
		s.Request.Ordered = `{"z":"` + content + `","a":1}`
		s.Request.After = "earlier"
		s.Request.CanceledAt = k.Now
		want = *s.Request
	})
	n := w.under("large")
	n.Intent = intent
	w.admit(n)
	page, err := w.b.(driver.Approver).Requests(w.Context(), driver.RequestFilter{})
	w.must(err)
	w.equal("the listed requests", requestNames(page.Items), []string{"large"})
	for _, k := range append(page.Items, w.find(want.ID)) {
		q := k.Request
		w.equal("After and CanceledAt", []any{q.After, q.CanceledAt}, []any{want.After, want.CanceledAt})
		if q.Intent != intent || q.Ordered != want.Ordered || k.Operation.Intent != intent {
			w.Errorf("the store has changed the details, their order, or those of the operation")
		}
	}
	w.consider(1, "large", func(s *driver.Step, _ driver.Known) { s.Request.CanceledAt = time.Time{} })
	w.equal("CanceledAt is zero again", w.find(want.ID).Request.CanceledAt.IsZero(), true)
}
