package approvals_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
)

// askKind requests approval for an action of any kind.
func (w *fixture) askKind(id string, by pawl.Caller, kind, details, why string) {
	w.Helper()
	intent, err := pawl.NewIntent(kind, json.RawMessage(details))
	w.wantErr("NewIntent", err, nil)
	_, err = w.desk.Ask(w.Context(), approvals.Request{ID: id, For: by, Intent: intent, Why: why})
	w.wantErr("Ask", err, pawl.ErrPending)
	if w.advanceClock != nil {
		w.advanceClock(time.Second)
	}
}

// ids returns the IDs of all pages.
func (w *fixture) ids(by pawl.Caller, f approvals.Filter) (ids []string) {
	w.Helper()
	for {
		page, next, err := w.desk.List(w.Context(), by, f)
		w.wantErr("List", err, nil)
		for _, r := range page {
			ids = append(ids, r.ID)
		}
		if next == "" {
			return ids
		}
		f.Cursor = next
	}
}

func TestWhatExpiresFirstComesFirst(t *testing.T) {
	w := newMemFixture(t,
		approvals.Rule{Kind: "slow", Role: "lead", MaxWaiting: 500},
		approvals.Rule{Kind: "quick", Role: "lead", AnswerWithin: time.Hour})
	var slow []string
	for i := range 250 { // more than a page of the store
		if i == 20 {
			w.askKind("urgent", alice, "quick", `{}`, "")
		}
		slow = append(slow, fmt.Sprint("t-", i))
		w.askKind(slow[i], alice, "slow", fmt.Sprintf(`{"n":%d,"text":%q}`, i, strings.Repeat("x", 5000*(i%2))), "")
	}
	w.mustDecide(bob, "t-0", false)
	want := slices.Concat([]string{"urgent"}, slow[1:])
	f := approvals.Filter{Order: approvals.ByExpiry, Limit: 83} // the last page of pending requests has one
	if diff := cmp.Diff(append(want, "t-0"), w.ids(bob, f)); diff != "" {
		t.Errorf("all requests (-want +got):\n%s", diff)
	}

	f.Waiting = true
	page, next, err := w.desk.List(w.Context(), bob, f)
	w.wantErr("List", err, nil)
	w.wantErr("Deny", errOf(w.desk.Deny(w.Context(), bob, page[len(page)-1].Seen, "")), nil)
	f.Cursor = next
	if diff := cmp.Diff(want[len(page):], w.ids(bob, f)); diff != "" {
		t.Errorf("after an answer to the cursor's request (-want +got):\n%s", diff)
	}
}

func TestToolCallsKeepTheirOrder(t *testing.T) {
	w := newMemFixture(t,
		approvals.Rule{Kind: "mcp.files"},
		approvals.Rule{Kind: "mcp.shell", AnswerWithin: 10 * time.Minute},
		approvals.Rule{Kind: "payout", AnswerWithin: time.Hour})
	w.askKind("payout", alice, "payout", `{}`, "")
	w.askKind("write", alice, "mcp.files", `{"n":1}`, "")
	w.askKind("run", alice, "mcp.shell", `{}`, "")
	w.askKind("delete", alice, "mcp.files", `{"n":2}`, "")
	got := w.ids(bob, approvals.Filter{Order: approvals.ByExpiry, Limit: 1})
	if want := []string{"write", "run", "payout", "delete"}; !slices.Equal(got, want) {
		t.Errorf("the order is %q, want %q", got, want)
	}
}

func TestFiltersAndCounts(t *testing.T) {
	onEachStore(t, func(w *fixture) {
		w.desk = w.newDesk(
			approvals.Rule{Kind: "refund", People: 2, Role: "lead"},
			approvals.Rule{Kind: "salary", Role: "finance"})
		listed := []approvals.Person{{Name: "eve", DisplayName: "Ève Marsh"}}
		w.wantErr("SetPeople", w.desk.SetPeople(approvals.People{List: listed}), nil)
		w.askKind("a", alice, "refund", `{"ticket":"ZD-4711","path":"C:\\tmp"}`, "Parcel lost")
		w.askKind("b", eve, "refund", `{"ticket":"ZD-4712"}`, "parcel late")
		w.askKind("denied", eve, "refund", `{"ticket":"ZD-4713"}`, "")
		w.askKind("hidden", alice, "salary", `{"ticket":"ZD-4711"}`, "parcel") // [S1]
		w.askKind("foreign", pawl.Caller{Principal: "alice", Tenant: "globex"}, "refund", `{"ticket":"ZD-4711"}`, "")
		w.mustDecide(bob, "b", true)
		w.mustDecide(bob, "denied", false)
		for _, c := range []struct {
			filter              approvals.Filter
			want                string
			waiting, answerable int
		}{
			{approvals.Filter{}, "a b denied", 2, 1},
			{approvals.Filter{Answerable: true}, "a", 2, 1},
			{approvals.Filter{Status: "waiting"}, "a b", 2, 1},
			{approvals.Filter{Status: "denied"}, "denied", 0, 0},
			{approvals.Filter{For: "eve"}, "b denied", 1, 0},
			{approvals.Filter{Kinds: []string{"salary"}}, "", 0, 0},
			{approvals.Filter{Search: "zd-4711"}, "a", 1, 1},
			{approvals.Filter{Search: " PARCEL  late "}, "b", 1, 0},
			{approvals.Filter{Search: "ève"}, "b denied", 1, 0},
			{approvals.Filter{Search: `c:\tmp`}, "a", 1, 1},
			{approvals.Filter{Search: w.idOf("a").String()}, "a", 1, 1},
			{approvals.Filter{Search: "hidden"}, "", 0, 0},
		} {
			for _, c.filter.Order = range []string{"", approvals.ByExpiry} {
				if got := strings.Join(slices.Sorted(slices.Values(w.ids(bob, c.filter))), " "); got != c.want {
					w.Errorf("%+v lists %q, want %q", c.filter, got, c.want)
				}
			}
			counts, err := w.desk.Count(w.Context(), bob, c.filter)
			if err != nil || counts.Waiting != c.waiting || counts.Answerable != c.answerable ||
				counts.Kinds["refund"] != c.waiting ||
				len(counts.Kinds) > 1 {
				w.Errorf("%+v counts %+v, with the error %v", c.filter, counts, err)
			}
		}
	})
}

func TestInvalidFilters(t *testing.T) {
	w := newMemFixture(t)
	w.createPending("a", "b")
	_, newest, _ := w.desk.List(w.Context(), bob, approvals.Filter{Limit: 1})
	_, urgent, _ := w.desk.List(w.Context(), bob, approvals.Filter{Limit: 1, Order: approvals.ByExpiry})
	for _, f := range []approvals.Filter{
		{Order: "amount"},
		{Status: "open"},
		{Status: "denied", Answerable: true},
		{For: "a\x00"},
		{Search: strings.Repeat("a ", 201)},
		{Search: strings.Repeat("a", 2000)},
		{Cursor: urgent},
		{Cursor: newest, Order: approvals.ByExpiry},
		{Cursor: "expiry..", Order: approvals.ByExpiry},
		{Cursor: urgent[:strings.LastIndex(urgent, ".")], Order: approvals.ByExpiry},
	} {
		_, _, err := w.desk.List(w.Context(), bob, f)
		w.wantErr(fmt.Sprintf("%.100v", f), err, pawl.ErrInvalid)
	}
}
