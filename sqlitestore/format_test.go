package sqlitestore

import (
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/timings"
)

func TestFormatOfTimings(t *testing.T) {
	stored := storedTimings{Timings: timings.Agreed{"PurgeMargin": time.Hour, "AdmissionBound": time.Second}}
	first, err := stored.encode(0)
	must.Succeed(t, err)
	stored.Former = []formerLifetime{{Before: formattest.Time(), Max: time.Hour}}
	versioned, err := stored.encode(3)
	must.Succeed(t, err)
	formattest.WantGolden(t, "timings", first+"\n"+versioned)
}
