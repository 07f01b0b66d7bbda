package approvals_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func TestDecisionOnADeniedRequestSaysThatItWasDenied(t *testing.T) {
	w := newMemFixture(t)
	w.createPending("ticket-1")
	carolSaw := w.seenToken(carol, "ticket-1")
	w.wantErr("the denial", w.answer(w.desk.Deny, bob, w.seenToken(bob, "ticket-1"), "no"), nil)
	for name, decide := range map[string]decision{"approval": w.desk.Approve, "denial": w.desk.Deny} {
		if err := w.answer(decide, carol, carolSaw, "checked"); driver.ReasonOf(err) != rules.ReasonRevoked {
			t.Errorf("another user's %s got the error %v", name, err)
		}
	}
}

func TestRetriedApprovalOfAnExpiredRequestIsNotASuccess(t *testing.T) { // [Q8]
	w := newMemFixture(t)
	_, err := w.ask("ticket-1", usd("900.00"))
	w.wantErr("the request", err, pawl.ErrPending)
	seen := w.seenToken(bob, "ticket-1")
	w.wantErr("the approval", w.answer(w.desk.Approve, bob, seen, "checked"), nil)
	w.advanceClock(30 * 24 * time.Hour)
	w.wantErr("its retry", w.answer(w.desk.Approve, bob, seen, "checked"), pawl.ErrExpired)
}

func TestOtherDetailsNeverReopenAnExpiredRequest(t *testing.T) { // [Q1]
	w := newMemFixture(t)
	_, err := w.ask("ticket-1", usd("900.00"))
	w.wantErr("the request", err, pawl.ErrPending)
	w.advanceClock(30 * 24 * time.Hour)
	_, err = w.ask("ticket-1", usd("5.00"))
	w.wantErr("an auto-approved amount", err, pawl.ErrKeyReused)
	if status := w.list(alice)["ticket-1"].Status; status != rules.RequestExpired {
		t.Errorf("the request is %s, want expired", status)
	}
}

func TestRelaxedRuleNeverAutoApprovesAPendingRequest(t *testing.T) { // [Q7]
	w := newMemFixture(t)
	_, err := w.ask("ticket-1", usd("900.00"))
	w.wantErr("the request", err, pawl.ErrPending)
	w.desk = w.newDesk(approvals.Rule{Kind: "credit.create", Free: true})
	w.wantErr("the first approval", w.approve(bob, "ticket-1"), nil)
	_, err = w.ask("ticket-1", usd("900.00"))
	w.wantErr("the request with one approval", err, pawl.ErrPending)
}

func TestApprovedRequestBelongsOnlyToItsRequester(t *testing.T) { // [Q5, S1]
	w := newMemFixture(t)
	w.createPending("ticket-1")
	w.wantErr("the approval", w.approve(bob, "ticket-1"), nil)

	_, err := w.gate.Issue(t.Context(), pawl.Approval{ID: "ticket-1", By: "eve", For: alice, Intent: usd("250.00")})
	w.wantErr("Issue with the request's ID", err, pawl.ErrRefused)

	w.billing.precheckErr = errors.New("the account A-1187 is closed")
	if _, err := w.execute("ticket-1", eve); !errors.Is(err, pawl.ErrRefused) || errors.Is(err, w.billing.precheckErr) {
		t.Errorf("another caller got the error %v, want one that reveals nothing about the intent", err)
	}
}

func TestUnseenOlderDuplicateMakesReviewStale(t *testing.T) { // [Q13]
	w := newMemFixture(t)
	w.createPending("ticket-1", "ticket-2", "ticket-3")
	seen := w.get(bob, "ticket-3").Seen
	cut := strings.LastIndex(seen, ".") + 1 // the token ends with one mark for each duplicate that it showed
	prefix, marks := seen[:cut], seen[cut:]
	for _, oneMark := range []string{marks[:len(marks)/2], marks[len(marks)/2:]} {
		err := w.answer(w.desk.Approve, bob, prefix+oneMark, "")
		w.wantErr("an approval after one of two duplicates", err, pawl.ErrExpired)
	}
}
