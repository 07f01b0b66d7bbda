package client_test

import (
	"errors"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestResultGivesTheStateOfARequestThatHasNotStarted(t *testing.T) {
	w := newFixture(t)
	s := w.serveApprovals(t, pawl.Handle(w))
	s.ask(t, "250.00")
	s.ask(t, "300.00")
	must.Value(s.desk.Withdraw(t.Context(), alice, "300.00", ""))

	c := open(t, s.server.URL, token, nil)
	for id, want := range map[string]error{
		"250.00": approvals.ErrWaiting,
		"300.00": approvals.ErrWithdrawn,
		"unused": pawl.ErrNotFound,
	} {
		if _, err := c.Result(t.Context(), approvals.Request{ID: id, For: alice}); !errors.Is(err, want) {
			t.Errorf("the request %s gets %v, want %v", id, err, want)
		}
	}
}
