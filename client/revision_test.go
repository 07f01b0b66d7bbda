package client_test

import (
	"errors"
	"testing"

	"github.com/pawl-go/pawl"
)

func testRevisions(t *testing.T, g gate) { // [A21]
	execute := func(n int, account string) (pawl.Operation, error) {
		r := pawl.Request{Under: pawl.Key("revised"), Caller: alice, Intent: credit{account, "1.00"}, Revision: n}
		return g.Execute(t.Context(), r)
	}
	for range 2 {
		if op, err := execute(1, "declined"); op.NextStep != pawl.StepCorrect || op.NextRevision != 2 {
			t.Errorf("after a decline, got %+v and %v", op, err)
		}
	}
	if op, err := execute(2, "A"); err != nil || op.NextRevision != 2 {
		t.Errorf("the correction gets %+v and %v", op, err)
	}
	for n := 1; n <= 3; n++ {
		if _, err := execute(n, "B"); !errors.Is(err, pawl.ErrKeyReused) || pawl.RevisionInTheWay(err) != 2 {
			t.Errorf("after the payment, revision %d gets %v", n, err)
		}
	}
}
