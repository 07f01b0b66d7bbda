package remote

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

// The server writes each < as six bytes, so a page of 100 of these requests would be more than a client reads.
func TestPagesOfLargeCallsFitIntoAResponse(t *testing.T) {
	const calls = 18
	o := newFixture(t)
	details := `{"a":"` + strings.Repeat(`\u003c`, 128<<10-8) + `"}` // Go's encoding/json sends them like this too
	for i := range calls {
		ask := api.Ask{ID: fmt.Sprint("call-", i), Intent: api.Intent{Kind: "mcp.call", Details: []byte(details)}}
		if _, err := o.client.Ask(t.Context(), ask); !errors.Is(err, pawl.ErrPending) {
			t.Fatal(err)
		}
	}
	listed := map[string]bool{}
	for f := (approvals.Filter{Limit: 100}); ; {
		page, err := o.client.Reviews(t.Context(), f, nil)
		must.Succeed(o.t, err)
		if len(page.Approvals)*len(details) > maxResponseSize/5 {
			t.Errorf("a page has %d requests", len(page.Approvals))
		}
		for _, r := range page.Approvals {
			listed[r.ID] = true
		}
		f.Cursor = page.Next
		if f.Cursor == "" {
			break
		}
	}
	if len(listed) != calls {
		t.Errorf("the pages have %d of %d requests", len(listed), calls)
	}
}
