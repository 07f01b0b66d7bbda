package rules_test

import (
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// observer decides what an observation with the operation's intent changes.
type observer func(o driver.Operation, ob rules.Observation, now time.Time) driver.Change

func correctObserver(o driver.Operation, ob rules.Observation, now time.Time) driver.Change {
	return rules.CompareAndObserve([32]byte{}, o, ob, now)
}

func alice() driver.Caller {
	return driver.Caller{
		Principal: "alice", Tenant: "acme", IdentityProvider: "okta",
		Scopes: []string{"read", "refund"}, Generation: "7",
	}
}

// callerCase is one way to name a caller, and whether it differs from alice.
type callerCase struct {
	caller  rules.ObservedCaller
	differs bool
}

// callerCases returns each combination of parts that aren't named, are alice's, are empty, or are another's.
func callerCases() []callerCase {
	all := []callerCase{{}}
	extend := func(part func(*rules.ObservedCaller) **string, own string, others ...string) {
		for _, n := range all {
			for _, value := range append(others, own) {
				next := callerCase{caller: n.caller, differs: n.differs || value != own}
				*part(&next.caller) = &value
				all = append(all, next)
			}
		}
	}
	extend(func(c *rules.ObservedCaller) **string { return &c.Principal }, "alice", "Alice", "SECRET")
	extend(func(c *rules.ObservedCaller) **string { return &c.Tenant }, "acme", "")
	extend(func(c *rules.ObservedCaller) **string { return &c.IdentityProvider }, "okta", "SECRET")
	extend(func(c *rules.ObservedCaller) **string { return &c.Generation }, "7", "", "SECRET")
	for _, n := range all {
		for i, scopes := range [][]string{{"refund", "read", "refund"}, nil, {"read"}, {"read", "refund", "SECRET"}} {
			n.caller.Scopes = &scopes
			all = append(all, callerCase{caller: n.caller, differs: n.differs || i > 0})
		}
	}
	return all
}

// findObserverBug describes the first wrong result of observe, or returns "". An observation for alice must act like
// one without a caller. One for another caller must leave the same row as one for another intent, so that everything
// proven about that case holds here too.
func findObserverBug(observe observer) string {
	for status := driver.Admitted; status <= driver.Revoked; status += 10 {
		r := takenOverRow(1)
		r.Status, r.Caller = status, alice()
		for _, out := range []rules.Outcome{outcome(succeeded, "SECRET"), outcome(failed, "no"), outcome(unknown, "")} {
			for _, n := range callerCases() {
				got := observe(r.Operation, rules.Observation{For: n.caller, Outcome: out}, r.now)
				want := rules.Observe(r.Operation, rules.Observation{Outcome: out}, !n.differs, r.now)
				if n.differs && strings.Contains(got.Next.Reason+string(got.Next.Result), "SECRET") {
					return fmt.Sprintf("%v, %v: the caller learns %q and %q",
						status, out.Type, got.Next.Reason, got.Next.Result)
				}
				got.Next.Reason = want.Next.Reason
				if !reflect.DeepEqual(got.Next, want.Next) || got.Entries[0].Effect != want.Entries[0].Effect {
					return fmt.Sprintf("%v, %v, differs = %t: got %+v, want %+v",
						status, out.Type, n.differs, got, want)
				}
			}
		}
	}
	return ""
}

func TestCase_CE3_AnotherCallerSettlesNothing(t *testing.T) { // [M8, M10, S1]
	if mistake := findObserverBug(correctObserver); mistake != "" {
		t.Error(mistake)
	}
}

func TestEveryWrongObserverIsCaught(t *testing.T) {
	withEdit := func(edit func(*driver.Operation, *rules.Observation)) observer {
		return func(o driver.Operation, ob rules.Observation, now time.Time) driver.Change {
			edit(&o, &ob)
			return correctObserver(o, ob, now)
		}
	}
	for name, wrong := range map[string]observer{
		"ignores the generation": withEdit(func(_ *driver.Operation, ob *rules.Observation) { ob.For.Generation = nil }),
		"takes an empty tenant for an unnamed one": withEdit(func(_ *driver.Operation, ob *rules.Observation) {
			if ob.For.Tenant != nil && *ob.For.Tenant == "" {
				ob.For.Tenant = nil
			}
		}),
		"accepts fewer scopes": withEdit(func(o *driver.Operation, ob *rules.Observation) {
			if ob.For.Scopes != nil {
				ob.For.Scopes = new(append(alice().Scopes, *ob.For.Scopes...))
			}
		}),
		"lets a failure settle": withEdit(func(_ *driver.Operation, ob *rules.Observation) {
			if ob.Outcome.Type == failed {
				ob.For = rules.ObservedCaller{}
			}
		}),
		"tells the caller who it was": func(o driver.Operation, ob rules.Observation, now time.Time) driver.Change {
			c := correctObserver(o, ob, now)
			c.Next.Reason = c.Entries[0].Reason
			return c
		},
	} {
		if findObserverBug(wrong) == "" {
			t.Errorf("an observer that %s isn't caught", name)
		}
	}
}

func TestConflictShowsWhichFieldsDiffer(t *testing.T) {
	r := takenOverRow(1)
	r.Caller, r.Intent = alice(), driver.Intent{Kind: "refund", Details: `{"amount":"1"}`}
	c := correctObserver(r.Operation, rules.Observation{
		Intent: driver.Intent{Kind: "refund", Details: `{"amount":"2"}`},
		For: rules.ObservedCaller{
			Principal: new("alice"), Generation: new("8"),
			Scopes: &[]string{"e", "d", "c", "b", "a", "read"},
		},
		Outcome: outcome(succeeded, "cr_9"),
	}, r.now)
	const values = `the generation is "8", not "7"; the scopes add "a", "b", "c", 2 more and lack "refund"`
	for _, text := range [][2]string{
		{c.Next.Reason, "a success was reported for another intent and another caller; what differs: intent, generation, scopes"},
		{rules.HistoryReason(c.Entries[0]), "another caller: " + values + "; another intent"},
		{rules.CallerDifference(c.Entries), values},
		{rules.IntentDifference(c.Entries).Details, `{"amount":"2"}`},
	} {
		if text[0] != text[1] {
			t.Errorf("got %q, want %q", text[0], text[1])
		}
	}
}

// TestObservedCallerOfAnErasedOperation: a late success corrects a failure only if the hashes confirm its caller [M10].
func TestObservedCallerOfAnErasedOperation(t *testing.T) {
	o := driver.Operation{
		Status: driver.Failed,
		Erased: rules.RequestHashes([32]byte{}, driver.Use{}, driver.Intent{}, alice()),
	}
	for _, n := range callerCases() {
		identity, session := 0, 0
		for _, part := range []*string{n.caller.Principal, n.caller.Tenant, n.caller.IdentityProvider} {
			if part != nil {
				identity++
			}
		}
		for _, named := range []bool{n.caller.Scopes != nil, n.caller.Generation != nil} {
			if named {
				session++
			}
		}
		want := finalState{Status: driver.Failed, Marks: driver.Mismatched}
		if !n.differs && identity%3 == 0 && session%2 == 0 {
			want = finalState{Status: driver.Succeeded, Marks: driver.Contradicted}
		}
		c := correctObserver(o, rules.Observation{For: n.caller, Outcome: outcome(succeeded, "SECRET")}, startTime)
		if got := (&row{Operation: c.Next}).finalState(); got != want ||
			strings.Contains(c.Entries[0].Reason, "SECRET") {
			t.Fatalf("differs = %t, with %d and %d parts: got %+v and %+v, want %+v",
				n.differs, identity, session, got, c.Entries, want)
		}
	}
}

func TestReadObservedCaller(t *testing.T) {
	for raw, want := range map[string]*rules.ObservedCaller{
		`{}`:                                  {},
		`{"tenant": "", "scopes": []}`:        {Tenant: new(""), Scopes: &[]string{}},
		`{"scopes": ["b", "a", "b"]}`:         {Scopes: &[]string{"a", "b"}},
		`{"generation": "0"}`:                 {Generation: new("0")},
		`{"generation": 0}`:                   nil,
		`{"tenant": null}`:                    nil,
		`{"scopes": null}`:                    nil,
		`{"scopes": [""]}`:                    nil,
		`{"principal": ""}`:                   nil,
		`{"principal": "a\nb"}`:               nil,
		`{"Principal": "alice"}`:              nil,
		`{"tenant": "acme", "tenant": "bcd"}`: nil,
		`"alice"`:                             nil,
	} {
		got, err := rules.ReadObservedCaller([]byte(raw))
		if err == nil {
			got, err = got.Normalize()
		}
		if want == nil && driver.ClassOf(err) != driver.ErrInvalid ||
			want != nil && (err != nil || !reflect.DeepEqual(got, *want)) {
			t.Errorf("%s: got %+v and the error %v", raw, got, err)
		}
	}
}

func TestLateOutcomeAddsNoProviderTextToAnErasedOperation(t *testing.T) {
	for _, status := range []driver.Status{driver.Failed, driver.Succeeded} {
		for outcomeType := range rules.OutcomeAbsent + 1 {
			op := driver.Operation{Status: status, Permits: 1, Erased: []byte("hashes")}
			out := rules.Outcome{Type: outcomeType, Reason: "card 4242 is closed"}
			reported, _ := rules.Report(op, rules.Owner{Fence: 1}, out, 0, time.Time{})
			for source, change := range map[string]driver.Change{
				"report":      reported,
				"observation": rules.Observe(op, rules.Observation{Outcome: out}, true, time.Time{}),
				"mismatch":    rules.Observe(op, rules.Observation{Outcome: out}, false, time.Time{}),
			} {
				if text := fmt.Sprint(change.Next.Reason, change.Entries); strings.Contains(text, "4242") {
					t.Errorf("a late %s (%v) for a %v operation stores %s", source, outcomeType, status, text)
				}
			}
		}
	}
}
