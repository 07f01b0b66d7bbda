package pgstore

import (
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// The duplicate search compares the bytes of a record, which another build can have written.
func TestFormatOfDetailsInARequest(t *testing.T) {
	request := formattest.Request()
	quoted := quoteAsJSON([]string{request.Intent.Details})[0]
	formattest.WantGolden(t, "details", quoted)

	columns, err := requestColumns(driver.Known{}, driver.Step{Request: request})
	must.Succeed(t, err)
	if record, _ := columns[len(columns)-1].(string); !strings.Contains(record, `"Details":`+quoted) {
		t.Errorf("the record lacks the details %s: %s", quoted, record)
	}
}

// Senders of all versions share a chat's rate limit through the row with this key.
func TestFormatOfRateLimitKey(t *testing.T) {
	const key = `'pace ' || $1::text`
	statements := storekit.LoadStatements(sqlFiles)
	for _, name := range []storekit.StatementName{"find_rate_limit", "put_rate_limit"} {
		if !strings.Contains(statements[name], key) {
			t.Errorf("the statement %s doesn't use the key %s", name, key)
		}
	}
}
