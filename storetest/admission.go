package storetest

import (
	"strings"
	"time"
	"unicode/utf8"

	"github.com/pawl-go/pawl/driver"
)

func admissionChecks() checks {
	return checks{
		"admission writes the row":                           admissionWritesRow,
		"admission writes the fence that it is given":        admissionWritesFence,
		"C-B4 each field of a stored grant must be equal":    storedGrantFields,
		"C-B8 a stored grant expires after the leeway":       storedGrantExpires,
		"signed grants have limits on the store's clock":     signedGrantLimits,
		"keys admit without a grant, grants don't":           keysAndGrants,
		"C-A5 a repeated admission changes nothing":          repeatedAdmission,
		"C-B1 C-B6 names are kept and compared as bytes":     namesAreBytes,
		"C-B13 the store and its caller don't share memory":  noSharedMemory,
		"C-F17 nothing is written for a store of another ID": otherStoreID,
	}
}

func admissionWritesRow(w *world) {
	for _, permission := range []bool{true, false} {
		name := map[bool]string{true: "with", false: "without"}[permission]
		stored, keyed := w.issued(name), w.keyed(name)
		grant := w.find(stored.ID).Grant
		signed := w.signed(name, w.find(stored.ID).Epoch.Since, grant.ExpiresAt)
		for _, c := range []struct {
			n      driver.NewOperation
			expiry time.Time
		}{{stored, grant.ExpiresAt}, {keyed, time.Time{}}, {signed, signed.ExpiresAt}} {
			c.n.Permission = permission
			o := w.admit(c.n)
			w.equal("the admitted operation", o, c.n.At(o.CreatedAt, c.expiry))
			w.equal("its row", w.operation(o.ID), o)
		}
		if w.Advance != nil {
			w.equal("the time of the admission", w.operation(stored.ID).CreatedAt, w.now())
		}
	}
}

func admissionWritesFence(w *world) {
	if !w.a.Identity().TakesFence {
		w.Skip("the store doesn't have Identity.TakesFence")
	}
	k := w.find(w.issued("for its times").ID)
	var all []driver.NewOperation
	for _, name := range []string{"a", "b", "c", "d"} {
		all = append(all, w.issued(name), w.keyed(name), w.signed(name, k.Epoch.Since, k.Grant.ExpiresAt))
	}
	for i := range all {
		all[i].Fence = 1<<52 - 1 - uint64(i)
		all[i].Permission = i%2 == 0
	}
	admitted := make([]driver.Operation, len(all))
	errs := make([]error, len(all))
	race(len(all), func(i int) { // a store can send them as one group
		admitted[i], _, errs[i] = w.a.Admit(w.Context(), all[i])
	})
	for i, n := range all {
		w.must(errs[i])
		o := admitted[i]
		permitted := uint64(0)
		if n.Permission {
			permitted = n.Fence
		}
		w.equal("the fence and the permitted one", []uint64{o.Fence, o.Permitted}, []uint64{n.Fence, permitted})
		w.equal("the row", w.operation(n.ID), o)
		n.Fence--
		w.notAdmitted("a rival with another fence", n)
	}

	reporter, ok := w.a.(driver.Reporter)
	if !ok {
		return
	}
	o := admitted[0]
	report := driver.Report{ID: o.ID, Fence: o.Fence, OwnedSince: o.OwnedSince, Status: driver.Failed}
	_, err := reporter.Report(w.Context(), report)
	w.must(err)
	w.equal("the fence after a final outcome", w.operation(o.ID).Fence, o.Fence+1)
}

// others returns texts that a sloppy comparison takes for s.
func others(s string) []string {
	_, last := utf8.DecodeLastRuneInString(s)
	return []string{
		"", s + " ", " " + s, s + "\u200b", s[:len(s)-last], strings.ToUpper(s), strings.ToLower(s),
		strings.NewReplacer("é", "e\u0301", "á", "a\u0301", "Å", "A\u030a").Replace(s), // the same letters, other bytes
		strings.NewReplacer("é", "e", "á", "a", "Å", "A").Replace(s),
	}
}

func storedGrantFields(w *world) { // [A2, A5, A9]
	n := w.issued("Ticket é-42")
	right := n
	for field, value := range map[string]*string{
		"issuer": &n.Use.Issuer, "namespace": &n.Use.Namespace, "name": &n.Use.Name,
		"kind": &n.Intent.Kind, "details": &n.Intent.Details,
		"identity provider": &n.Caller.IdentityProvider, "tenant": &n.Caller.Tenant, "principal": &n.Caller.Principal,
	} {
		was := *value
		for _, other := range others(was) {
			if *value = other; other != was {
				w.notAdmitted("another "+field+" "+other, n)
			}
		}
		*value = was
	}
	n.Use.Namespace, n.Use.Name = n.Use.Namespace+n.Use.Name[:1], n.Use.Name[1:]
	w.notAdmitted("the same letters in other fields", n)
	w.admit(right) // still works [A9]
}

func storedGrantExpires(w *world) { // [A4]
	early, late := w.issued("early"), w.issued("late")
	w.pass(time.Hour + w.tm.AdmissionLeeway - time.Microsecond)
	w.admit(early)
	w.pass(time.Microsecond)
	w.notAdmitted("at the deadline", late)
}

func signedGrantLimits(w *world) { // [A4, A12]
	w.pass(3 * time.Hour)
	k := w.find(driver.OperationID{})
	now, since := k.Now, k.Epoch.Since
	last := now.Add(-w.tm.AdmissionLeeway)
	const tick = time.Microsecond
	for _, c := range []struct {
		name            string
		issued, expires time.Time
		ok              bool
	}{
		{"issued at the start of the epoch", since, now.Add(time.Hour), true},
		{"issued before the epoch", since.Add(-tick), now.Add(time.Hour), false},
		{"issued as far ahead as allowed", now.Add(w.tm.IssueSkew), now.Add(time.Hour), true},
		{"issued too far ahead", now.Add(w.tm.IssueSkew + tick), now.Add(time.Hour), false},
		{"the longest lifetime", now, now.Add(w.tm.MaxGrantLifetime), true},
		{"a longer lifetime", now, now.Add(w.tm.MaxGrantLifetime + tick), false},
		{"just before the deadline", last.Add(-time.Hour), last.Add(tick), true},
		{"at the deadline", last.Add(-time.Hour), last, false},
	} {
		if n := w.signed(c.name, c.issued, c.expires); c.ok {
			w.admit(n)
		} else {
			w.notAdmitted(c.name, n)
		}
	}
}

func keysAndGrants(w *world) {
	n := w.issued("ticket-1")
	n.Terms = driver.TermsNone
	w.notAdmitted("a grant without terms", n)
	n.Terms = 0
	if _, ok, _ := w.a.Admit(w.Context(), n); ok {
		w.Error("an operation without Terms was admitted")
	}
	missing := w.request(w.approval("ticket-2").Use, driver.TermsStored)
	w.notAdmitted("a stored grant that doesn't exist", missing)
	w.admit(w.keyed("order-17"))
}

func repeatedAdmission(w *world) { // [A7, A8]
	for _, n := range []driver.NewOperation{w.issued("ticket-1"), w.keyed("order-17")} {
		o := w.admit(n)
		w.change(o.ID, func(o *driver.Operation, _ time.Time) { o.Reason = "kept" })
		if w.Advance != nil {
			w.Advance(10 * time.Second)
		}
		n.Lease, n.Permission = 2*n.Lease, false
		w.notAdmitted("a repeated admission", n)
		n.Caller.Principal = "eve"
		w.notAdmitted("an admission by another caller", n)
	}
}

func namesAreBytes(w *world) { // [A5]
	letters := strings.Repeat("é", 127) + "x" // 255 bytes
	for _, name := range append(others("Ticket é/4 2"), "Ticket é/4 2", letters, `'"\%_;--`, "日本語 🎫", "1e3", "0x10", "007") {
		if name == "" {
			continue
		}
		stored, keyed := w.issued(name), w.keyed(name)
		for _, n := range []driver.NewOperation{stored, keyed} {
			o := w.admit(n)
			w.equal("the row of "+name, w.operation(o.ID), o)
		}
	}
}

func noSharedMemory(w *world) {
	n := w.keyed("order-17")
	o := w.admit(n)
	want := n.At(o.CreatedAt, time.Time{})
	want.Caller.Scopes = append([]string(nil), n.Caller.Scopes...)
	n.Caller.Scopes[0], o.Caller.Scopes[1] = "changed", "changed"
	w.equal("the row", w.operation(o.ID), want)

	result := []byte("credit-9")
	w.change(o.ID, func(o *driver.Operation, _ time.Time) { o.Status, o.Result = driver.Succeeded, result })
	result[0] = 'X'
	w.operation(o.ID).Result[1] = 'X'
	w.equal("the result", string(w.operation(o.ID).Result), "credit-9")
}

func otherStoreID(w *world) { // [A1, A2]
	n := w.issued("ticket-1")
	n.StoreID[15]++
	w.notAdmitted("an admission", n)
	n = w.keyed("order-17")
	n.StoreID[0]++
	w.notAdmitted("an admission under a key", n)

	i := w.approval("ticket-2")
	i.StoreID[3]++
	if k, _ := w.a.Issue(w.Context(), i); k.Grant != nil || w.find(i.ID).Grant != nil {
		w.Error("a grant was issued")
	}
	if ok, _ := w.a.Revoke(w.Context(), driver.Revocation{StoreID: i.StoreID, ID: i.ID, Use: i.Use, Intent: i.Intent, For: i.For}); ok || w.find(i.ID).Operation != nil {
		w.Error("a grant was revoked")
	}
}
