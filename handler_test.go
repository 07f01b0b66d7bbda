package pawl_test

import (
	"context"
	"errors"
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/memstore"
)

type pointerFind struct{ Billing }

func (*pointerFind) Find(context.Context, pawl.Call[Credit]) (Credit, pawl.Outcome, error) {
	return Credit{}, pawl.Outcome{}, nil
}

type wrongFind struct{ Billing }

func (wrongFind) Find(context.Context, string) (pawl.Outcome, error) { return pawl.Outcome{}, nil }

type otherKind struct{ Billing }

func (otherKind) Kind() string { return "refund" }

type noKind struct{}

func (noKind) Perform(context.Context, pawl.Call[pawl.Intent]) (pawl.Outcome, error) {
	return pawl.Outcome{}, nil
}

func TestNewRejectsMisconfiguredHandlers(t *testing.T) {
	store, err := memstore.New(nil)
	check(err)
	for want, handlers := range map[string][]pawl.Handler{
		"pointer receiver": {pawl.Handle[Credit](pointerFind{})},
		"signature":        {pawl.Handle[Credit](wrongFind{})},
		"delete":           {pawl.Handle[Credit](otherKind{})},
		"Kind method":      {pawl.Handle[pawl.Intent](noKind{})},
		"nil handler":      {pawl.Handle[Credit](nil)},
		"two handlers":     {pawl.Handle(Billing{}), pawl.Handle(Billing{})},
	} {
		_, err := pawl.New(t.Context(), store, nil, handlers...)
		if !errors.Is(err, pawl.ErrMisconfigured) || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v; want ErrMisconfigured with %q", err, want)
		}
	}
}
