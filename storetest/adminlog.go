package storetest

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func adminLogChecks() checks {
	return checks{
		"each change of an operator has its entry":      changesAreRecorded,
		"a call that changes nothing has no entry":      idleCallsAreNotRecorded,
		"an entry keeps nothing that was erased":        erasureKeepsNothing,
		"many erasures of one operation have one entry": erasureRace,
		"the admin log is listed in pages":              adminLogPages,
		"the admin log outlasts its operations":         adminLogRetention,
	}
}

// as returns the context of an operator, or skips the test.
func (w *world) as(name string) context.Context {
	w.Helper()
	if _, ok := w.a.(driver.AdminLogger); !ok {
		w.Skip("the store isn't a driver.AdminLogger")
	}
	return driver.WithActor(w.Context(), name)
}

// adminLog returns all pages, through the other store.
func (w *world) adminLog(f driver.AdminFilter) (all []driver.AdminEntry) {
	w.Helper()
	for range 100 {
		page, err := w.b.(driver.AdminLogger).AdminLog(w.Context(), f)
		w.must(err)
		all = append(all, page.Items...)
		if page.Next == "" {
			return all
		}
		f.Cursor = page.Next
	}
	w.Fatal("the pages of the admin log don't end")
	return nil
}

// recorded checks that a change adds exactly one entry, with the store's time [L1].
func (w *world) recorded(want driver.AdminEntry, change func(context.Context) error) {
	w.Helper()
	ctx := w.as(want.By)
	before, begun := w.adminLog(driver.AdminFilter{}), w.now()
	w.must(change(ctx))
	added := slices.DeleteFunc(w.adminLog(driver.AdminFilter{}), func(e driver.AdminEntry) bool {
		return slices.ContainsFunc(before, func(old driver.AdminEntry) bool { return old.ID == e.ID })
	})
	if len(added) != 1 {
		w.Fatalf("%s added the entries %+v, want one", want.Type, added)
	}
	slack := w.tm.ClockStepBound
	if w.Advance != nil {
		slack = 0
	}
	if at := added[0].At; at.Before(begun.Add(-slack)) || at.After(w.now().Add(slack)) {
		w.Errorf("the entry of %s has the time %v, and the store had %v", want.Type, at, begun)
	}
	want.Position = added[0].Position
	w.equal("the entry", added[0], want)
}

func changesAreRecorded(w *world) {
	const nina = "Nina O'Brien <$1>"
	o := w.settled("k")
	tenant := w.a.Identity().HashTenant(ana().Tenant)
	erasure := driver.AdminEntry{Type: rules.AdminErase, By: nina, Operation: o.ID, Kind: credit().Kind, TenantHash: tenant}
	w.recorded(erasure, func(ctx context.Context) error { return w.a.Erase(ctx, o.ID, []byte("hashes")) })
	w.recorded(driver.AdminEntry{Type: rules.AdminInvalidate}, func(context.Context) error {
		_, err := w.a.RaiseEpoch(w.Context()) // no actor
		return err
	})
	if _, ok := w.a.(driver.Approver); ok {
		a := w.guard()
		w.recorded(driver.AdminEntry{Type: rules.AdminRelease, By: nina, Kind: credit().Kind}, func(ctx context.Context) error {
			return a.Release(ctx, credit().Kind)
		})
	}
	if w.Durable {
		before := w.adminLog(driver.AdminFilter{})
		w.must(w.a.Close())
		w.must(w.b.Close())
		w.b = w.open()
		w.equal("the entries after a restart", w.adminLog(driver.AdminFilter{}), before)
	}
}

func idleCallsAreNotRecorded(w *world) {
	ctx := w.as("nina")
	w.class("erasing an open operation", w.a.Erase(ctx, w.admit(w.keyed("open")).ID, []byte("hashes")), driver.ErrRefused)
	w.class("erasing no operation", w.a.Erase(ctx, driver.OperationID{1}, []byte("hashes")), driver.ErrNotFound)
	if _, ok := w.a.(driver.Approver); ok {
		w.must(w.guard().Release(ctx, "another.kind"))
	}
	w.equal("the entries", w.adminLog(driver.AdminFilter{}), []driver.AdminEntry(nil))
}

func erasureKeepsNothing(w *world) {
	w.must(w.a.Erase(w.as("nina"), w.settled("order-17").ID, []byte("hashes")))
	kept := fmt.Sprintf("%+v", w.adminLog(driver.AdminFilter{}))
	for _, erased := range []string{ana().Tenant, ana().Principal, ana().IdentityProvider, "order-17", "A-1187", "credit-9"} {
		if strings.Contains(kept, erased) {
			w.Errorf("the admin log keeps %q: %s", erased, kept)
		}
	}
}

func erasureRace(w *world) {
	const rounds = 30 // in one round, the first erasure can end before the others begin
	ctx := w.as("nina")
	for round := range rounds {
		o := w.settled(fmt.Sprint(round))
		race(4, func(i int) {
			if err := []driver.Store{w.a, w.b}[i%2].Erase(ctx, o.ID, []byte("hashes")); err != nil {
				w.Errorf("Erase: %v", err)
			}
		})
	}
	w.equal("the number of entries", len(w.adminLog(driver.AdminFilter{})), rounds)
}

func adminLogPages(w *world) {
	ctx := w.as("nina")
	for i := range 5 { // some have the same time
		w.must(w.a.Erase(ctx, w.settled(fmt.Sprint(i)).ID, []byte("hashes")))
		if w.Advance != nil {
			w.Advance(time.Duration(i%2) * time.Microsecond)
		}
	}
	all := w.adminLog(driver.AdminFilter{})
	sorted := slices.IsSortedFunc(all, func(a, b driver.AdminEntry) int {
		if a.At.Equal(b.At) {
			return slices.Compare(b.ID[:], a.ID[:])
		}
		return b.At.Compare(a.At)
	})
	if len(all) != 5 || !sorted {
		w.Fatalf("got %+v, want five entries, the newest first", all)
	}
	own, other := w.a.Identity().HashTenant(ana().Tenant), w.a.Identity().HashTenant("other")
	for name, c := range map[string]struct {
		filter driver.AdminFilter
		want   []driver.AdminEntry
	}{
		"pages of two":   {driver.AdminFilter{Limit: 2}, all},
		"the same":       {driver.AdminFilter{Kinds: []string{credit().Kind}, TenantHashes: []string{other, own}}, all},
		"another tenant": {driver.AdminFilter{TenantHashes: []string{other}}, nil},
		"no tenant":      {driver.AdminFilter{TenantHashes: []string{}}, nil},
		"another kind":   {driver.AdminFilter{Kinds: []string{"other"}}, nil},
		"no kind":        {driver.AdminFilter{Kinds: []string{}}, nil},
	} {
		w.equal(name, w.adminLog(c.filter), c.want)
	}
	_, err := w.b.(driver.AdminLogger).AdminLog(w.Context(), driver.AdminFilter{Cursor: "x"})
	w.class("an invalid cursor", err, driver.ErrInvalid)
}

func adminLogRetention(w *world) {
	w.must(w.a.Erase(w.as("nina"), w.settled("k").ID, []byte("hashes")))
	left := func(limit int) int {
		_, err := w.a.Purge(w.Context(), limit)
		w.must(err)
		return len(w.adminLog(driver.AdminFilter{}))
	}
	w.pass(max(w.tm.RetainOperations, driver.MinAdminLogRetention) - time.Microsecond)
	w.equal("the entries just before their end", left(100), 1)
	w.pass(time.Microsecond)
	w.equal("the entries after a purge that only reports", left(0), 1)
	w.equal("the entries at their end", left(100), 0)
}
