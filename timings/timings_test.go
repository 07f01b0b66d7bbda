package timings

import (
	"maps"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"
)

const s = time.Second

// value returns a field of timings by its name.
func value(t *Timings, name string) *time.Duration {
	return reflect.ValueOf(t).Elem().FieldByName(name).Addr().Interface().(*time.Duration)
}

type values map[string]time.Duration

func (want values) check(t *testing.T, what string, got Timings) {
	t.Helper()
	for name, d := range want {
		if *value(&got, name) != d {
			t.Errorf("%s: %s is %v, want %v", what, name, *value(&got, name), d)
		}
	}
}

func TestFilledDerivesDefaults(t *testing.T) {
	for name, c := range map[string]struct {
		set  Timings
		want values
	}{
		"the defaults": {want: values{
			"CallTimeout": 10 * s, "FindTimeout": 10 * s, "StoreCallTimeout": 2 * s, "LeaseMargin": 2 * s,
			"RecoveryInterval": s, "FirstCallWithin": s,
			"AdmissionBound": 5 * s, "ReplicationWaitBound": 5 * s, "ClockStepBound": 5 * s,
			"ExecutionLease": 31 * s, "RecoveryLease": 41 * s, "CallWindow": 10 * time.Minute,
			"AdmissionLeeway": 5 * s, "IssueSkew": 5 * s, "PurgeMargin": 30 * s,
			"MaxGrantLifetime": 30 * day, "RetainOperations": 3650 * day,
		}},
		"a slow provider": {
			set: Timings{CallTimeout: 200 * s},
			want: values{
				"FindTimeout": 200 * s, "ExecutionLease": 221 * s, "RecoveryLease": 421 * s, "CallWindow": 1286 * s,
			},
		},
		"a fast lookup": {set: Timings{FindTimeout: s}, want: values{"ExecutionLease": 31 * s, "RecoveryLease": 32 * s}},
		"a slow store":  {set: Timings{StoreCallTimeout: 3 * s}, want: values{"ExecutionLease": 33 * s}},
		"a slow standby": {
			set:  Timings{ReplicationWaitBound: 20 * s},
			want: values{"ExecutionLease": 46 * s, "PurgeMargin": 60 * s},
		},
		"None is zero, and a short lease shortens the first permission": {
			set:  Timings{CallTimeout: s, ReplicationWaitBound: None, ClockStepBound: None},
			want: values{"ClockStepBound": 0, "ExecutionLease": 12 * s, "FirstCallWithin": 600 * time.Millisecond},
		},
		"a derived value that is set": {
			set:  Timings{ExecutionLease: time.Hour},
			want: values{"ExecutionLease": time.Hour, "RecoveryLease": 41 * s, "CallWindow": 2 * (time.Hour + 42*s)},
		},
	} {
		filled := c.set.Filled()
		c.want.check(t, name, filled)
		if err := filled.Validate(); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestForDerivesTimingsOfKind(t *testing.T) {
	provider := Provider{AtomicKeys: true, SameParameters: true, KeepsKeysFor: time.Hour, ClockDifference: 8 * s}
	store := Timings{FindTimeout: 3 * s}.Filled()
	for name, c := range map[string]struct {
		kind Kind
		want values
	}{
		"nothing of its own":  {want: values{"FindTimeout": 3 * s, "RecoveryLease": 34 * s, "CallWindow": 600 * s}},
		"the store's timeout": {kind: Kind{CallTimeout: 10 * s}, want: values{"FindTimeout": 3 * s}},
		"its own timeout": {
			kind: Kind{CallTimeout: 200 * s},
			want: values{
				"FindTimeout": 200 * s, "ExecutionLease": 221 * s, "RecoveryLease": 421 * s, "CallWindow": 1286 * s,
			},
		},
		"a promise": {kind: Kind{Provider: provider}, want: values{"CallWindow": time.Hour - 20*s}},
		"both":      {kind: Kind{CallTimeout: 20 * s, Provider: provider}, want: values{"CallWindow": time.Hour - 30*s}},
	} {
		c.want.check(t, name, store.For(c.kind))
	}
	for i := range reflect.TypeFor[Provider]().NumField() {
		partial := provider
		reflect.ValueOf(&partial).Elem().Field(i).SetZero()
		if partial.Complete() || store.For(Kind{Provider: partial}) != store {
			t.Errorf("%+v counts as a promise", partial)
		}
	}
}

// violatesRule reports whether a rule whose text begins in this way is broken, and Validate names it.
func violatesRule(t Timings, rule string) bool {
	i := slices.IndexFunc(t.Rules(), func(r Rule) bool { return !r.Holds && strings.HasPrefix(r.Text, rule) })
	return i >= 0 && t.Validate() != nil && strings.Contains(t.Validate().Error(), t.Rules()[i].String())
}

func TestRulesAtTheirEdges(t *testing.T) {
	for _, c := range []struct {
		rule, field string
		last        time.Duration // that holds
		step        time.Duration // to the first that doesn't
	}{
		{"ExecutionLease >=", "ExecutionLease", 31 * s, -1},
		{"RecoveryLease >=", "RecoveryLease", 41 * s, -1},
		{"CallWindow > ExecutionLease", "CallWindow", 73*s + 1, -1},
		{"ExecutionLease / 10 >", "FirstCallWithin", 3100*time.Millisecond - 1, 1},
		{"PurgeMargin > AdmissionBound", "PurgeMargin", 15*s + 1, -1},
		{"RetainOperations >=", "RetainOperations", 30*day + 40*s, -1},
		{"RetainOperations <= ten years", "RetainOperations", 3650 * day, 1},
		{"CallTimeout > 0", "CallTimeout", 1, -1},
		{"IssueSkew > 0", "IssueSkew", 0, -1},
	} {
		timings := Timings{}.Filled()
		*value(&timings, c.field) = c.last
		if err := timings.Validate(); err != nil {
			t.Errorf("%s of %v: %v", c.field, c.last, err)
		}
		*value(&timings, c.field) += c.step
		if !violatesRule(timings, c.rule) {
			t.Errorf("%s of %v doesn't break the rule %s", c.field, c.last+c.step, c.rule)
		}
	}
}

func TestEachDurationIsBounded(t *testing.T) {
	for f := range reflect.TypeFor[Timings]().Fields() {
		if f.Type != reflect.TypeFor[time.Duration]() {
			continue
		}
		for d, rule := range map[time.Duration]string{-2: " > 0", maxDuration + 1: " <= ten years"} {
			timings := Timings{}.Filled()
			*value(&timings, f.Name) = d
			if !violatesRule(timings, f.Name+rule) {
				t.Errorf("%s can be %v", f.Name, d)
			}
		}
	}
}

func TestJoinAndAdopt(t *testing.T) {
	stored := Timings{AdmissionBound: 8 * s, IssueSkew: None}.Filled().Agreed()
	for name, c := range map[string]struct {
		configured      Timings
		joined, adopted values
		wantErr         string
	}{
		"nothing": {
			joined:  values{"AdmissionBound": 8 * s, "IssueSkew": 0, "ExecutionLease": 34 * s},
			adopted: values{"AdmissionBound": 8 * s, "IssueSkew": 0, "ExecutionLease": 34 * s},
		},
		"the same": {configured: Timings{AdmissionBound: 8 * s}, joined: values{"AdmissionBound": 8 * s}},
		"less": {
			configured: Timings{AdmissionBound: s},
			joined:     values{"AdmissionBound": 8 * s},
			adopted:    values{"AdmissionBound": s, "ExecutionLease": 27 * s, "PurgeMargin": 36 * s},
		},
		"more": {
			configured: Timings{AdmissionBound: 9 * s},
			wantErr:    "AdmissionBound is 8s in the store and 9s here",
			adopted:    values{"AdmissionBound": 9 * s},
		},
		"more than none": {
			configured: Timings{IssueSkew: s},
			wantErr:    "IssueSkew is 0s in the store and 1s here",
			adopted:    values{"IssueSkew": s},
		},
		"None": {
			configured: Timings{ClockStepBound: None},
			joined:     values{"ClockStepBound": 5 * s},
			adopted:    values{"ClockStepBound": 0},
		},
		"what instances needn't agree on": {
			configured: Timings{CallTimeout: 60 * s},
			joined:     values{"CallTimeout": 60 * s, "ExecutionLease": 84 * s},
			adopted:    values{"CallTimeout": 60 * s},
		},
	} {
		before := maps.Clone(stored)
		joined, err := stored.Join(c.configured)
		if (err != nil) != (c.wantErr != "") || err != nil && !strings.Contains(err.Error(), c.wantErr) {
			t.Errorf("%s: Join returned %v, want %q", name, err, c.wantErr)
		}
		c.joined.check(t, name+", joined", joined)
		c.adopted.check(t, name+", adopted", stored.Adopt(c.configured))
		if !maps.Equal(before, stored) {
			t.Fatalf("%s: the stored values were changed", name)
		}
	}
}

func TestAgreedTimings(t *testing.T) {
	agreed := Timings{IssueSkew: None, MaxGrantLifetime: day}.Filled().Agreed()
	timings, err := agreed.Timings()
	if err != nil || timings.CallTimeout != 0 || !maps.Equal(timings.Filled().Agreed(), agreed) {
		t.Errorf("got %+v, %v", timings, err)
	}
	for range 20 {
		_, err := Agreed{"LeaseMargin": s, "CallTimeout": s, "Unknown": s}.Timings()
		if err == nil || !strings.Contains(err.Error(), `"CallTimeout"`) {
			t.Fatalf("got %v, want an error about the first name", err)
		}
	}
}

// A program that relies on an earlier deletion must not start on a store that keeps its data longer.
func TestJoinRejectsADifferentRetention(t *testing.T) { // [P7]
	stored := Timings{RetainOperations: 100 * day}.Filled().Agreed()
	for requested, isValid := range map[time.Duration]bool{
		0: true, 100 * day: true, 99 * day: false, 101 * day: false,
	} {
		if _, err := stored.Join(Timings{RetainOperations: requested}); (err == nil) != isValid {
			t.Errorf("with %v, Join returns the error %v", requested, err)
		}
	}
}
