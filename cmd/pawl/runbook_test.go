package main

import (
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/reasontest"
	"github.com/pawl-go/pawl/sqlitestore"
)

// sampleID is the operation ID that the runbooks show.
const sampleID = "76d7ac20-b0a4-44c6-b365-9a8787bdc093"

// follow runs the page's command that contains text, and compares its output with the page's.
func (d *deployment) follow(page, text string) (output string) {
	d.Helper()
	e := entriesOf(blockWith(d.T, page, "console", text))[0]
	output = d.run(e.typed)
	d.wantShown(output, e.shown)
	return output
}

// wantShown compares output with what a page shows, apart from times, operation IDs, and alignment. On the page, an
// ellipsis stands for any text.
func (d *deployment) wantShown(output, shown string) {
	d.Helper()
	timestamp := regexp.MustCompile(`\d{4}-\S+ \S+ UTC|\d{4}/\S+ \S+`)
	id := regexp.MustCompile(`[0-9a-f]{8}-[0-9a-f-]{27}`)
	normalize := func(s string) string {
		s = id.ReplaceAllString(timestamp.ReplaceAllString(s, ""), "ID")
		return strings.Join(strings.Fields(s), " ")
	}
	pattern := regexp.MustCompile(" ?… ?").ReplaceAllString(regexp.QuoteMeta(normalize(shown)), ".*")
	if !regexp.MustCompile("^" + pattern + "$").MatchString(normalize(output)) {
		d.Errorf("the command printed\n%s\nbut the page shows\n%s", output, shown)
	}
}

func TestManual_ResolveRunbookRecordsEachOutcome(t *testing.T) {
	t.Parallel()
	const page = "operating/resolve-operations.md"
	d := newGuideDir(t)
	d.run("pawl migrate --create")
	escalate := func(grant string) (id string) {
		d.run("pawl issue " + grant + ` --by bob --for alice --kind credit.create --details '{"amount":"250.00"}'`)
		d.runFailing("pawl run --grant "+grant+" --for alice -- false", "may have performed the action")
		return strings.TrimSpace(d.run("pawl operations --status needs_reconciliation | sed -n '2s/ .*//p'"))
	}
	// followFor is follow for the operation id. A command that the page shows as rejected must have exit code 3.
	followFor := func(id, text string, isRejected bool) {
		t.Helper()
		e := entriesOf(blockWith(t, page, "console", text))[0]
		command := strings.ReplaceAll(strings.TrimSpace(e.typed), sampleID, id)
		if isRejected {
			command += " && exit 1; test $? = 3"
		}
		d.wantShown(d.run(command), e.shown)
	}

	id := escalate("ticket-42")
	d.follow(page, "--status needs_reconciliation,conflict")
	d.follow(page, "--stalled")
	followFor(id, "pawl history", false)
	followFor(id, "succeeded --result", false)

	id = escalate("ticket-43")
	followFor(id, "failed --reason", true)
	followFor(id, "--may-still-run", false)

	id = escalate("ticket-44")
	d.runFailing("pawl resolve "+id+" failed --no-effect --reason hasty", "ask the provider again in")
	d.backdateLastAttempts(id)
	followFor(id, "--no-effect", false)

	id = escalate("ticket-45")
	d.setReason(id, reasontest.WithProviderID(reasontest.PendingReason(""), "po_7"))
	hasty := "pawl resolve " + id + " failed --no-effect --reason hasty"
	d.runFailing(hasty, "last reported this action as pending at or before 20")
	d.runFailing(hasty, "with the ID po_7")
	d.backdateLastAttempts(id)
	d.run(hasty)
}

// setReason replaces the reason of an operation in pawl.db.
func (d *deployment) setReason(id, reason string) {
	store := must.Value(sqlitestore.Open(d.Context(), filepath.Join(d.dir, "pawl.db"), nil))
	defer store.Close()
	reasontest.Overwrite(d.T, store, id, reason)
}

// backdateLastAttempts lets an operator rule out an effect of these operations in pawl.db.
func (d *deployment) backdateLastAttempts(ids ...string) {
	store := must.Value(sqlitestore.Open(d.Context(), filepath.Join(d.dir, "pawl.db"), nil))
	defer store.Close()
	for _, id := range ids {
		enginetest.BackdateLastAttempt(d.T, store, id)
	}
}
