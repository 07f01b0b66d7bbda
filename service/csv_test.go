package service_test

import (
	"cmp"
	"context"
	"encoding/csv"
	"fmt"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
)

// columns returns some columns of an export, with a line for each row.
func (s *server) columns(token, call string, names ...string) (lines []string) {
	s.t.Helper()
	rows, err := csv.NewReader(strings.NewReader(
		strings.TrimPrefix(s.want(200, token, call, "").text, "\ufeff"))).ReadAll()
	if err != nil {
		s.t.Fatal(err)
	}
	for _, row := range rows[1:] {
		var cells []string
		for _, name := range names {
			cells = append(cells, row[slices.Index(rows[0], name)])
		}
		lines = append(lines, strings.Join(cells, "|"))
	}
	return lines
}

// TestAdjacentExportPeriodsPartitionEvents: wherever two periods meet, each event is in exactly one of them [L2].
func TestAdjacentExportPeriodsPartitionEvents(t *testing.T) {
	s := newServer(t)
	s.want(202, portalToken, "POST /v1/approvals", deployBody("twice"))
	s.advance(time.Minute)
	s.want(200, portalToken, "POST /v1/answers", s.approvalBody("bob", "twice"), leadHeaders("bob")...)
	s.advance(100 * 24 * time.Hour)
	s.want(202, portalToken, "POST /v1/approvals", deployBody("twice"))
	s.want(202, portalToken, "POST /v1/approvals", deployBody("other"))
	const export = "GET /v1/approvals.csv?"
	events := func(query string) []string {
		return slices.Sorted(slices.Values(s.columns(auditToken, export+query, "at", "id", "what")))
	}
	all := events("")
	if len(all) != 5 {
		t.Fatalf("got %q, want three questions, an answer, and an expiry", all)
	}
	for _, event := range all {
		at, err := time.Parse(time.RFC3339, strings.Split(event, "|")[0])
		if err != nil {
			t.Fatal(err)
		}
		exact, later := at.Format(time.RFC3339Nano), at.Add(time.Nanosecond).Format(time.RFC3339Nano)
		for _, ends := range [][2]string{
			{exact, exact}, {later, later}, {at.Format(time.DateOnly), at.AddDate(0, 0, 1).Format(time.DateOnly)},
		} {
			first, second := events("until="+ends[0]), events("since="+ends[1])
			if !slices.Equal(slices.Concat(first, second), all) ||
				slices.Contains(second, event) != (ends[1] == exact) {
				t.Errorf("until %s has %q, and since %s has %q", ends[0], first, ends[1], second)
			}
		}
		if day := at.Format(time.DateOnly); !slices.Contains(events("since="+day+"&until="+day), event) {
			t.Errorf("the day %s lacks %s", day, event)
		}
	}
	if own, other := events("tenant=a"), events("tenant=b"); len(own) != 5 || len(other) != 0 {
		t.Errorf("the tenant a has %q, and b has %q", own, other)
	}
	for _, query := range []string{"since=31.03.2026", "since=2026-04-01&until=2026-03-01", "tenant=%00"} {
		s.want(400, auditToken, export+query, "")
	}
}

func TestExportIdentifiesEachApprover(t *testing.T) {
	s := newServer(t)
	s.want(202, portalToken, "POST /v1/approvals", deployBody("d"))
	s.want(200, portalToken, "POST /v1/answers", s.approvalBody("bob", "d"),
		append(leadHeaders("bob"), "Pawl-Identity-Provider", "=login")...)
	s.want(200, rootToken, "POST /v1/voids", `{"person":"bob"}`, "Pawl-Principal", "nina")
	got := s.columns(auditToken, "GET /v1/approvals.csv", "by", "by_identity_provider", "credential", "effect", "rule")
	if want := "bob|'=login|office|is void|deploy: 2 people with the role team lead"; !slices.Contains(got, want) {
		t.Errorf("got %q, want a row %q", got, want)
	}
}

// The server's log records each export [L3].
func TestExportsAreLogged(t *testing.T) {
	s := newServer(t)
	s.want(202, portalToken, "POST /v1/approvals", deployBody("d"))
	for i := range 101 {
		s.want(200, noLimitToken, "POST /v1/operations", bodyFor("key", fmt.Sprint(i), intent("x")))
	}
	logged := 0
	hasLogged := func(want ...string) {
		t.Helper()
		var got []string
		for line := range strings.Lines(s.log.String()) {
			if _, rest, found := strings.Cut(line, `msg="pawl: export" `); found {
				got = append(got, rest)
			}
		}
		if got = got[logged:]; !slices.EqualFunc(got, want, strings.HasPrefix) {
			t.Errorf("got the lines %q, want %q", got, want)
		}
		logged += len(got)
	}
	s.want(200, auditToken, "GET /v1/approvals.csv?since=2020-01-01&kind=deploy&tenant=a", "")
	hasLogged("of=requests via=http since=2020-01-01T00:00:00Z kinds=[deploy] tenants=[a] " +
		"missing_amounts=1 rows=1 broke_off=false")
	s.want(400, auditToken, "GET /v1/operations.csv?kind=A", "")
	s.want(403, scriptToken, "POST /v1/exports", `{"of":"operations","rows":1}`)
	for _, body := range []string{
		`{"of":"x","rows":1}`, `{"of":"requests","rows":-1}`, `{"of":"requests","rows":1,"for":"\u0000"}`,
	} {
		s.want(400, auditToken, "POST /v1/exports", body)
	}
	hasLogged()
	s.want(200, scriptToken, "POST /v1/exports", `{"of":"requests","rows":7,"broke_off":true}`, "Pawl-Principal",
		"nina")
	s.want(200, doraToken, "POST /v1/exports", `{"of":"requests","rows":0}`, "Pawl-Principal", "nina")
	hasLogged("of=requests via=command by=nina credential=script rows=7 broke_off=true",
		"of=requests via=command by=dora by_tenant=a rows=0")

	defer func() {
		_ = recover() // the export breaks the connection
		hasLogged("of=operations via=http rows=100 broke_off=true")
	}()
	r := httptest.NewRequest(http.MethodGet, "/v1/operations.csv", nil)
	r.Header.Set("Authorization", "Bearer "+auditToken)
	s.api.ServeHTTP(outageAfterWrite{httptest.NewRecorder(), s}, r)
}

func (t testStore) AdminLog(ctx context.Context, f driver.AdminFilter) (driver.Page[driver.AdminEntry], error) {
	page, err := t.Store.AdminLog(ctx, f)
	return page, cmp.Or(t.failure(), err)
}

func TestAuditLogPagesMatchItsExport(t *testing.T) {
	s := newServer(t)
	ctx := admin.WithActor(t.Context(), "@nina")
	for _, caller := range []string{asAlice, asBob} {
		id := s.want(200, rootToken, "POST /v1/operations",
			`{"under":{"key":"k"},`+intent("ok")+`,`+caller+`}`).str("id")
		if err := admin.Erase(ctx, s.store, id); err != nil {
			t.Fatal(err)
		}
		s.advance(time.Second)
	}
	if err := approvals.Release(ctx, s.store, "deploy"); err != nil {
		t.Fatal(err)
	}
	s.advance(time.Second)
	if err := admin.InvalidateGrants(ctx, s.store); err != nil {
		t.Fatal(err)
	}
	times := s.columns(auditToken, "GET /v1/admin-log.csv", "at")
	for _, c := range []struct{ token, query, want string }{
		{auditToken, "", "invalidate-grants release erase erase"},
		{auditToken, "kind=deploy", "release"},
		{auditToken, "since=" + times[1], "invalidate-grants release"},
		{auditToken, "until=" + times[1], "erase erase"},
		{auditToken, "tenant=b", "erase"},
		{auditToken, "tenant=", ""},
		{scopedToken, "", "erase"},
		{scopedToken, "tenant=b", ""},
		{foreignToken, "", ""},
	} {
		var paged []string
		for cursor, more := "", true; more; more = cursor != "" {
			page := s.want(200, c.token, "GET /v1/admin-log?limit=1&cursor="+cursor+"&"+c.query, "")
			for _, e := range page.get("entries").([]any) {
				paged = append(paged, fmt.Sprint(e.(object)["what"]))
			}
			cursor = page.str("next")
		}
		exported := s.columns(c.token, "GET /v1/admin-log.csv?"+c.query, "what")
		if strings.Join(paged, " ") != c.want || !slices.Equal(exported, paged) {
			t.Errorf("%.7s with %q: the pages have %q, and the export has %q; want %s",
				c.token, c.query, paged, exported, c.want)
		}
	}
	if got := s.columns(scopedToken, "GET /v1/admin-log.csv", "by", "at"); !slices.Equal(got,
		[]string{"'@nina|" + times[3]}) {
		t.Errorf("the tenant a has the entries %q", got)
	}
	for _, call := range []string{"GET /v1/admin-log", "GET /v1/admin-log.csv"} {
		s.want(403, aliceToken, call, "")
		for _, query := range []string{"by=nina", "kind=A", "tenant=%00", "since=31.03.2026", "cursor=x", "limit=0"} {
			s.want(400, auditToken, call+"?"+query, "")
		}
	}
}
