package storekit

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
)

func TestMigrationNeedsAnAnswerForEachKindWithSeveralCallers(t *testing.T) { // [A20]
	scan := func(callers *KeyCallers) error {
		for i := range 12 {
			callers.Add("mail", driver.Caller{Principal: fmt.Sprint("user-", i)})
		}
		callers.Add("notify", driver.Caller{Tenant: "a", Principal: "other"})
		callers.Add("notify", driver.Caller{Tenant: "b", Principal: "shop"})
		callers.Add("notify", driver.Caller{Tenant: "b", Principal: "shop", IdentityProvider: "login"})
		callers.Add("refund", driver.Caller{Tenant: "a", Principal: "alice"})
		callers.Add("refund", driver.Caller{Tenant: "b", Principal: "bob"})
		return nil
	}
	for option, want := range map[string]string{
		"":            `"user-9", and others); notify ("shop", "shop" of "login"); pawl check`,
		"mail notfy":  `callers: notify (`,
		"mail notify": "",
		"mail none":   "",
	} {
		err := CheckAnswered(strings.Fields(option), scan)
		if want == "" && err != nil ||
			want != "" && (!errors.Is(err, driver.ErrMisconfigured) || !strings.Contains(err.Error(), want)) {
			t.Errorf("with %q: got the error %v, want %q", option, err, want)
		}
	}
}

func TestKeyScopesRejectImpossibleChanges(t *testing.T) { // [A20]
	stored := KeyScopes{PerCaller: []string{"notify"}}
	var tooMany []string
	for i := range MaxKindsPerCaller {
		tooMany = append(tooMany, fmt.Sprint("kind-", i))
	}
	for name, c := range map[string]struct{ add, undo []string }{
		"an invalid kind":       {add: []string{"Notify all"}},
		"both flags":            {add: []string{"notify"}, undo: []string{"notify"}},
		"a typo in the undo":    {undo: []string{"notfy"}},
		"the middleware's kind": {undo: []string{"http.request"}},
		"too many kinds":        {add: tooMany},
	} {
		mode := Mode{ByOperator: true, UndoKeysPerCaller: c.undo}
		if _, _, err := stored.Apply(t.Context(), c.add, mode); !errors.Is(err, driver.ErrMisconfigured) {
			t.Errorf("%s: got the error %v", name, err)
		}
	}
}
