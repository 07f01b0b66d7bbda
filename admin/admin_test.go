package admin_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/memstore"
)

type refund struct{}

func (refund) Kind() string { return "refund" }

// newStore returns a store with one operation whose outcome is unknown.
func newStore(t *testing.T) (s driver.Store, operationID string) {
	t.Helper()
	s, err := memstore.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	gate, err := pawl.New(t.Context(), s, &pawl.Config{Passive: true})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := errors.Join(gate.Close(), s.Close()); err != nil {
			t.Error(err)
		}
	})
	request := pawl.Request{Under: pawl.Key("order-17"), Caller: pawl.Caller{Principal: "alice"}, Intent: refund{}}
	op, err := pawl.ExecuteFunc(t.Context(), gate, request,
		func(context.Context, pawl.Call[refund]) (pawl.Outcome, error) {
			return pawl.Outcome{}, nil
		})
	if !errors.Is(err, pawl.ErrPending) {
		t.Fatal(err)
	}
	return s, op.ID
}

// unstorable holds strings that PostgreSQL can't store.
var unstorable = map[string]string{"NUL": "a\x00b", "invalid UTF-8": "a\xffb"}

// An invalid reason is rejected, and changes nothing.
func TestResolveValidatesReason(t *testing.T) {
	s, id := newStore(t)
	for name, why := range map[string]string{
		"NUL": unstorable["NUL"], "invalid UTF-8": unstorable["invalid UTF-8"], "empty": "", "1025 bytes": strings.Repeat("x", 1025),
	} {
		_, err := admin.Resolve(t.Context(), s, id, admin.Resolution{Succeeded: true, By: "bob", Reason: why})
		if !errors.Is(err, pawl.ErrInvalid) {
			t.Errorf("%s: got %v, want ErrInvalid", name, err)
		}
	}
	if op, _, err := admin.History(t.Context(), s, id); err != nil || op.Status != "unknown" {
		t.Errorf("afterwards, the operation is %s, %v", op.Status, err)
	}
	op, err := admin.Resolve(t.Context(), s, id, admin.Resolution{
		Succeeded: true, By: "bob", Reason: strings.Repeat("x", 1024),
	})
	if err != nil || op.Status != "succeeded" {
		t.Errorf("1024 bytes: got %s, %v", op.Status, err)
	}
}

// An empty list selects nothing, nil selects everything, and an invalid name is rejected.
func TestListValidatesAndAppliesFilter(t *testing.T) {
	s, _ := newStore(t)
	none := []string{}
	for name, c := range map[string]struct {
		filter admin.Filter
		want   int
	}{
		"nil":                 {admin.Filter{}, 1},
		"all match":           {admin.Filter{Statuses: []string{"unknown"}, Kinds: []string{"refund"}, Tenants: []string{""}, Issuers: []string{""}}, 1},
		"another issuer":      {admin.Filter{Issuers: []string{"x"}}, 0},
		"an empty status":     {admin.Filter{Statuses: none}, 0},
		"an empty kind":       {admin.Filter{Kinds: none}, 0},
		"an empty tenant":     {admin.Filter{Tenants: none}, 0},
		"an empty issuer":     {admin.Filter{Issuers: none}, 0},
		"another kind":        {admin.Filter{Kinds: []string{"credit"}}, 0},
		"another status, too": {admin.Filter{Statuses: []string{"failed", "unknown"}}, 1},
	} {
		if got, _, err := admin.List(t.Context(), s, c.filter); err != nil || len(got) != c.want {
			t.Errorf("%s: got %d operations and %v, want %d", name, len(got), err, c.want)
		}
	}
	for name, text := range unstorable {
		for i, f := range []admin.Filter{
			{Statuses: []string{text}},
			{Kinds: []string{text}},
			{Tenants: []string{text}},
			{Issuers: []string{text}},
			{Cursor: text},
		} {
			if _, _, err := admin.List(t.Context(), s, f); !errors.Is(err, pawl.ErrInvalid) {
				t.Errorf("%s in filter %d: got %v, want ErrInvalid", name, i, err)
			}
		}
	}
}

// RetainKeys rejects a negative period, and limits the number of kinds.
func TestRetainKeysEnforcesLimits(t *testing.T) {
	s, err := memstore.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	retain := func(s driver.Store, kind string, retention time.Duration, want driver.Class) {
		t.Helper()
		if err := admin.RetainKeys(t.Context(), s, kind, retention); driver.ClassOf(err) != want ||
			want == "" && err != nil {
			t.Errorf("%s for %v: got the error %v, want the class %q", kind, retention, err, want)
		}
	}
	retain(s, "mail.send", -time.Hour, driver.ErrInvalid)
	for i := range 99 { // the middleware has the hundredth
		retain(s, fmt.Sprint("kind-", i), time.Hour, "")
	}
	retain(s, "mail.send", time.Hour, driver.ErrInvalid)
	retain(s, "kind-0", 2*time.Hour, "")
	retain(s, "kind-0", 0, "")
	retain(s, "mail.send", time.Hour, "")
}
