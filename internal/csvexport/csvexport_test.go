package csvexport

import (
	"encoding/csv"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
)

// TestRequestsThatMoveAreExportedOnce: requests change between the pages of an export [L2].
func TestRequestsThatMoveAreExportedOnce(t *testing.T) {
	request := func(id, status string, asked int64) approvals.Review {
		return approvals.Review{
			OperationID: id,
			Status:      status,
			AskedAt:     time.Unix(asked, 0),
			Events:      []admin.Event{{At: time.Unix(1, 0), What: "asked"}},
		}
	}
	pages := [][]approvals.Review{
		{request("answered meanwhile", "waiting", 50)},
		{request("answered meanwhile", "approved", 50), request("old", "expired", 10)},
		nil, // "asked again" has left this page
		{request("new", "waiting", 70)},
		{request("asked again", "approved", 60)},
		{request("answered meanwhile", "approved", 50), request("old", "expired", 10)},
	}
	var text strings.Builder
	read := 0
	n, err := WriteRequests(&text, approvals.Filter{}, func(approvals.Filter) (api.ReviewList, error) {
		page := api.ReviewList{Approvals: pages[read]} // panics on an unnecessary extra call
		read++
		for _, r := range page.Approvals {
			page.Next = driver.Position{At: r.AskedAt}.Cursor()
			if r.Status != "waiting" {
				page.Next = "others." + page.Next
			}
		}
		return page, nil
	})
	rows, parseErr := csv.NewReader(strings.NewReader(text.String())).ReadAll()
	if err != nil || parseErr != nil || n.Rows != len(rows)-1 {
		t.Fatalf("got %d rows, %v, and %v:\n%s", n.Rows, err, parseErr, &text)
	}
	var ids []string
	for _, row := range rows[1:] {
		ids = append(ids, row[0])
	}
	if want := []string{"answered meanwhile", "old", "new", "asked again"}; !slices.Equal(ids, want) {
		t.Errorf("got %q, want %q", ids, want)
	}
}
