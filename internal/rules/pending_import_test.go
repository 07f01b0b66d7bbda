package rules

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules/reasons"
)

func TestImportMakesAnOpenOperationPendingOnlyIfItsFileDoes(t *testing.T) { // [G7, U1]
	now := time.Unix(1_800_000_000, 0)
	stored := driver.Operation{
		Use:       driver.Use{Name: "order-17"},
		Intent:    driver.Intent{Kind: "payout", Details: "{}"},
		Caller:    driver.Caller{Principal: "shop"},
		Status:    driver.Admitted,
		CreatedAt: now,
	}
	for cause, want := range map[reasons.Cause]bool{reasons.Pending: true, reasons.Other: false} {
		listed := Listed{
			Use: stored.Use, Intent: stored.Intent, Caller: stored.Caller,
			Status: driver.Unknown, Reason: reasons.Reason{Cause: cause, Text: "no outcome"}.Encode(),
		}
		merged := Import(&driver.Identity{}, driver.Known{Operation: &stored, Now: now}, listed, "olga").Next
		if IsPending(merged) != want {
			t.Errorf("after an import with the reason %q, got %+v", listed.Reason, merged)
		}
	}
}
