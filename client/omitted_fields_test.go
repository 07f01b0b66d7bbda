package client_test

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
)

type creditWithAddress struct {
	credit
	Address *struct{ street string }
}

type addressHandler struct{}

func (addressHandler) Perform(context.Context, pawl.Call[creditWithAddress]) (pawl.Outcome, error) {
	return pawl.Succeeded("cr_1"), nil
}

func TestOmittedFieldIsRejectedBeforeAnyValueHasIt(t *testing.T) { // [A5]
	w := newFixture(t)
	url := w.serve(t, nil)
	handler := pawl.Handle(addressHandler{})
	_, gateErr := pawl.New(t.Context(), w.store, &pawl.Config{Passive: true}, handler)
	_, clientErr := client.Open(url, token, nil, handler)
	for _, err := range []error{gateErr, clientErr} {
		if !errors.Is(err, pawl.ErrMisconfigured) || !strings.Contains(err.Error(), `tag it json:"-"`) {
			t.Errorf("the registration returns %v", err)
		}
	}

	intent := creditWithAddress{credit: credit{"A", "1.00"}}
	approval := pawl.Approval{ID: "ticket-42", By: "bob", For: alice, Intent: intent, Lifetime: time.Hour}
	if _, err := open(t, url, token, nil).Issue(t.Context(), approval); !errors.Is(err, pawl.ErrInvalid) {
		t.Errorf("without a handler, Issue returns %v", err)
	}
}
