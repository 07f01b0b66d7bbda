package main

import (
	"encoding/csv"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
)

// readExport runs a command, and returns the rows of its CSV by column name, and its standard error.
func (d *deployment) readExport(command string) (rows []map[string]string, stderr string) {
	d.Helper()
	stderr = d.run(command + " > export.csv")
	text := strings.TrimPrefix(read(d.T, filepath.Join(d.dir, "export.csv")), "\ufeff")
	records, err := csv.NewReader(strings.NewReader(text)).ReadAll()
	if err != nil {
		d.Fatal(err)
	}
	for _, record := range records[1:] {
		row := map[string]string{}
		for i, column := range records[0] {
			row[column] = record[i]
		}
		rows = append(rows, row)
	}
	return rows, stderr
}

// The test follows "Answer an auditor's questions" in docs/reference/audit.md.
func TestExportsSayWhoApprovedHowMuch(t *testing.T) { // [L4]
	t.Parallel()
	d := newGuideDir(t)
	d.write("pawl.yaml", `
store: sqlite:pawl.db
listen: 127.0.0.1:0
credentials: {auditor: {token_file: bob.token, rights: [audit]}}
people:
  bob: {display_name: "=Bob", other_names: [f3b1c9de], roles: [lead]}
  carol: {roles: [lead]}
  nina: {display_name: Nina}
approvals:
  - {kind: refund, up_to: 100000 usd, amount: cents, role: lead}
  - {kind: refund, people: 2, role: lead}
`)
	d.start()
	d.run(`
approve() {
	id=$1
	pawl ask $id --for alice --kind refund --details "{\"cents\": $2, \"currency\": \"usd\"}" || true
	shift 2
	for by; do
		pawl approve $id --by $by --seen $(pawl approvals $id --by $by | awk '$1 == "seen" {print $2}')
	done
}
approve small 50000 carol
approve one 75050 f3b1c9de
approve two 120000 f3b1c9de carol
approve unclear '"=1+1"' f3b1c9de carol
approve stopped 90000 carol
pawl revoke stopped --by nina --reason fraud
for id in small one two unclear; do pawl run --grant $id --for alice -- true; done`)

	d.setenv("PAWL_TOKEN", "the-token-of-the-reader")
	for _, where := range []string{"", " --server " + d.url} {
		since := " --csv --since " + time.Now().AddDate(0, 0, -7).Format(time.DateOnly)
		operations, coverage := d.readExport("pawl operations" + since + where)
		events, warning := d.readExport("pawl approvals --csv --since 2010-01-01" + where)
		if !strings.Contains(coverage, "nothing in this period") || !strings.Contains(warning, "complete only from") {
			t.Errorf("the exports say:\n%s%s", coverage, warning)
		}
		total := 0
		got := map[string]string{}
		for _, op := range operations {
			if cents, _ := strconv.Atoi(op["amount"]); op["status"] == "succeeded" && cents > 50000 {
				total += cents
			}
			got[op["grant"]] = op["amount"] + op["currency"]
		}
		for _, e := range events {
			if e["what"] != "asked" {
				got[e["id"]] += fmt.Sprintf(", %s %s (%s) %s",
					e["what"], e["by_person"], e["by_display_name"], e["amount"])
			}
		}
		want := map[string]string{
			"small":   "50000usd, answered carol () 50000",
			"one":     "75050usd, answered bob ('=Bob) 75050",
			"two":     "120000usd, answered bob ('=Bob) 120000, answered carol () 120000",
			"unclear": ", answered bob ('=Bob) , answered carol () ",
			"stopped": "90000usd, answered carol () 90000, revoked nina (Nina) 90000",
		}
		if diff := cmp.Diff(want, got); diff != "" || total != 195050 {
			t.Errorf("the total is %d, and the exports have (-want +got):\n%s", total, diff)
		}
	}
	d.run(`curl -sSi -H "Authorization: Bearer $PAWL_TOKEN" ` + d.url +
		`/v1/approvals.csv | grep '^Pawl-Complete-From: 2'`)
	d.run("pawl retain-keys refund 24h 2>&1 | grep 'an operator resolved'")
}
