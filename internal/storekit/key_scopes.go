package storekit

import (
	"context"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/auditlog"
	"github.com/pawl-go/pawl/internal/rules"
)

// MaxKindsPerCaller is the most kinds that can have keys per caller.
const MaxKindsPerCaller = 1000

// KeyScopes is a store's declaration of the kinds for which each caller has its own keys [A20]. Both lists are sorted.
// Stores save it under its field names.
type KeyScopes struct {
	PerCaller []string `json:",omitempty"`
	Undone    []string `json:",omitempty"` // the kinds that an operator has removed from PerCaller
}

// CheckKeysPerCaller returns ErrMisconfigured if a store's option KeysPerCaller is invalid.
func CheckKeysPerCaller(option []string) error {
	_, _, err := KeyScopes{}.Apply(context.Background(), option, Mode{})
	return err
}

// Apply returns the declaration after a store's option KeysPerCaller and the mode's undo, and an audit log entry for
// each kind that has changed. It returns ErrMisconfigured for a change that it can't make.
func (d KeyScopes) Apply(ctx context.Context, option []string, mode Mode) (KeyScopes, []driver.AdminEntry, error) {
	var entries []driver.AdminEntry
	for _, kind := range option {
		if err := rules.CheckKind(kind); err != nil {
			return d, nil, misconfigured("cannot declare keys per caller: %v", err)
		}
		switch {
		case slices.Contains(mode.UndoKeysPerCaller, kind):
			return d, nil, misconfigured("%s is in both --keys-per-caller and --no-keys-per-caller; keep one", kind)
		case kind == driver.NoOtherKinds || kind == rules.KindHTTPRequest || slices.Contains(d.PerCaller, kind):
			continue
		// An application would otherwise repeat the mistake at its next start.
		case slices.Contains(d.Undone, kind) && !mode.ByOperator:
			return d, nil, misconfigured("an operator has undone the keys per caller of the kind %s, "+
				"so remove it from KeysPerCaller; only if each caller must run the action separately, "+
				"run pawl migrate --keys-per-caller %[1]s", kind)
		case len(d.PerCaller) >= MaxKindsPerCaller:
			return d, nil, misconfigured("at most %d kinds can have keys per caller", MaxKindsPerCaller)
		}
		d = KeyScopes{PerCaller: with(d.PerCaller, kind), Undone: without(d.Undone, kind)}
		entries = append(entries, auditlog.KeysPerCallerEntry(ctx, kind, true))
	}
	for _, kind := range mode.UndoKeysPerCaller {
		switch {
		case slices.Contains(d.Undone, kind):
			continue
		case !slices.Contains(d.PerCaller, kind):
			return d, nil, misconfigured("the kind %s has no declaration to undo; pawl check lists those that have one",
				rules.Quoted(kind))
		}
		d = KeyScopes{PerCaller: without(d.PerCaller, kind), Undone: with(d.Undone, kind)}
		entries = append(entries, auditlog.KeysPerCallerEntry(ctx, kind, false))
	}
	return d, entries, nil
}

func with(kinds []string, kind string) []string {
	return slices.Sorted(slices.Values(slices.Concat(kinds, []string{kind})))
}

func without(kinds []string, kind string) []string {
	return slices.DeleteFunc(slices.Clone(kinds), func(other string) bool { return other == kind })
}

func misconfigured(format string, args ...any) error {
	return driver.Errorf(driver.ErrMisconfigured, format, args...)
}
