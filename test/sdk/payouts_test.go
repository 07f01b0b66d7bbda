package sdk

import (
	"encoding/csv"
	"fmt"
	"net/http"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// testPayoutRun submits the page of a payout run twice at once. In a long run, it also kills the worker halfway, and
// then waits for its leases.
func (r *harness) testPayoutRun(t *testing.T, e example) {
	const size, route = 300, "/payouts/2026-12"
	e.args = e.payouts
	s := r.newShopWith(t, e, "## Approve a payout run")
	var items []string
	for i := range size {
		items = append(items, fmt.Sprintf(`{"account": "A-%d", "amount": "%d.10"}`, i, i+1))
	}
	s.want(s.sendWith(http.MethodPut, "alice", route, "["+strings.Join(items, ",")+"]"), `200  \[("waiting",?)+\]$`)
	s.want(s.sendWith(http.MethodPut, "alice", "/payouts/2027-01", "["+items[0]+"]"), "200")
	s.want(s.sendWith(http.MethodPut, "alice", "/payouts/2027-02", "["+items[0]+","+items[0]+"]"), "422")
	s.want(s.sendWith(http.MethodPut, "alice", route, `[{"account": "A-0", "amount": "9999.00"}]`), "409")
	s.want(s.sendWith(http.MethodGet, "alice", route, ""), "200 .*>0 payouts")

	page := s.sendWith(http.MethodGet, "bob", route, "")
	s.want(page, `(?s)200 .*>300 payouts, 45180\.00 USD in total, 0 with warnings`)
	form := url.Values{}
	for _, field := range regexp.MustCompile(`name="seen" value="(.+?)"`).FindAllStringSubmatch(page, -1) {
		form.Add("seen", field[1])
	}
	s.want(s.send("alice", route, form.Encode()), "200  0 approved, 300 not approved")
	if needtest.Long() {
		s.killHalfway(func() { s.send("bob", route, form.Encode()) })
	}
	var submissions sync.WaitGroup
	responses := make([]string, 2)
	for i := range responses {
		submissions.Go(func() { responses[i] = s.send("bob", route, form.Encode()) })
	}
	submissions.Wait()
	for _, response := range responses {
		s.want(response, "200  300 approved, 0 not approved$")
	}

	// The kill can catch payouts between their call permit and their call. The provider doesn't deduplicate, so those
	// stay unknown for ten minutes, in case their calls still arrive. Every payout that it has must succeed.
	s.await(`^0$`, func() string { return fmt.Sprint(s.countStatuses()["admitted"]) })
	var amounts []string
	s.await(`^300 accounted for, 0 unrecorded`, func() string {
		statuses := s.countStatuses()
		amounts = strings.Fields(s.billing.amounts())
		accounted := statuses["succeeded"]
		if needtest.Long() {
			accounted += statuses["unknown"]
		}
		unrecorded := len(amounts) - statuses["succeeded"]
		return fmt.Sprintf("%d accounted for, %d unrecorded: %v", accounted, unrecorded, statuses)
	})
	paid := map[string]bool{}
	for _, amount := range amounts {
		if paid[amount] {
			t.Errorf("%s was paid twice", amount)
		}
		paid[amount] = true
	}
}

// killHalfway calls submit, and restarts the service while the provider holds the response to the 150th payout.
func (s *shop) killHalfway(submit func()) {
	s.billing.mu.Lock()
	s.billing.hangAfter = 149
	s.billing.mu.Unlock()
	var submitting sync.WaitGroup
	submitting.Go(submit)
	s.await(`^(\S+ ){149}\S`, s.billing.amounts)
	s.app.kill()
	submitting.Wait()
	s.billing.mu.Lock()
	s.billing.hangAfter = 0
	s.billing.mu.Unlock()
	s.startApp()
}

func (s *shop) countStatuses() map[string]int {
	list := s.run(s.T, s.server.dir, nil, s.server.binary, "operations", "--config", "pawl.yaml", "--csv")
	reader := csv.NewReader(strings.NewReader(list))
	reader.FieldsPerRecord, reader.LazyQuotes = -1, true // the output includes notes from standard error
	rows, err := reader.ReadAll()
	must.Succeed(s.T, err)
	column, counts := slices.Index(rows[0], "status"), map[string]int{}
	for _, row := range rows {
		if slices.Contains(row, "payout.create") {
			counts[row[column]]++
		}
	}
	return counts
}
