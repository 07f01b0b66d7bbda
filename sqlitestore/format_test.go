package sqlitestore

import (
	"fmt"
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

// Lists of requests and the duplicate warning find the rows of older versions by these hashes.
func TestFormatOfIndexHashes(t *testing.T) {
	var tx txn
	tx.identity.Secret = [32]byte{1, 2, 3}
	for _, c := range []struct {
		got  int64
		want string
	}{
		{got: tx.indexHash(byPrincipal, "alice"), want: "580267241688749528"},
		{got: tx.indexHash(byTenant, "acme"), want: "2263592190786608861"},
		{got: tx.indexHash(byKind, "refund"), want: "-7599297269450943604"},
		{got: tx.actionHash("acme", "refund", `{"order":"17"}`), want: "481489630451909804"},
	} {
		formattest.WantBytes(t, fmt.Sprint(c.got), c.want)
	}
}
