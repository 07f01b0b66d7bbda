package api_test

import (
	"context"
	"strconv"
	"testing"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/api"
)

func TestFillOperationsFollowsEmptyPages(t *testing.T) {
	const pages = 10
	everyThirdPageHasOne := func(_ context.Context, f admin.Filter) (page api.OperationList, _ error) {
		n, _ := strconv.Atoi(f.Cursor) // 0 for the first page
		if n%3 == 2 {
			page.Operations = make([]api.OperatorOperation, 1)
		}
		if n+1 < pages {
			page.Next = strconv.Itoa(n + 1)
		}
		return page, nil
	}
	for _, c := range []struct {
		limit, want int
		wantNext    string
	}{
		{limit: 2, want: 2, wantNext: "6"},
		{limit: 0, want: 3, wantNext: ""},
	} {
		page, err := api.FillOperations(t.Context(), everyThirdPageHasOne, admin.Filter{Limit: c.limit})
		if err != nil || len(page.Operations) != c.want || page.Next != c.wantNext {
			t.Errorf("limit %d: got %d operations, the cursor %q, and %v", c.limit, len(page.Operations), page.Next,
				err)
		}
	}
}
