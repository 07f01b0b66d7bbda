package storetest_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// A mutant describes a store with one planted bug. The store is a copy of package memstore and of the rules for
// admission, quotas, and key retention, in which old is replaced by new. old must occur exactly once in that source.
type mutant struct {
	name     string
	old, new string
	caughtBy string // name, or prefix of the name, of the check that must fail
}

// yield briefly releases the lock where a correct store holds it, which creates a race.
const (
	yield       = "s.yield(); "
	yieldSource = `package memstore; import "time"; ` +
		`func (s *Store) yield() { s.mu.Unlock(); time.Sleep(10*time.Microsecond); s.mu.Lock() }`
)

var mutants = []mutant{
	{"a map for each handle", "return s }, //", "s, _ = memstore.New(&memstore.Options{Now: clock.Now}); return s }, //", "admission writes"},
	{"reads, then writes", "o := n.At(", yield + "o := n.At(", "C-A1"},
	{"ignores the fence that it is given", "o := n.At(", "n.Fence = 0; o := n.At(", "admission writes the fence"},
	{"permits the fence 1", "s.ensureRow(n.ID).operation = cloneOperation(o)", "o.Permitted = min(1, o.Permitted); s.ensureRow(n.ID).operation = cloneOperation(o)", "admission writes the fence"},
	{"a repeated admission replaces the row", "if known.Operation != nil { // already used", "if false { // already used", "C-A5"},
	{"admits for another store ID", "if op.StoreID != store.StoreID", "if false", "C-F17"},
	{"issues for another store ID", "i.StoreID != s.identity.StoreID ||", "", "C-F17"},
	{"revokes for another store ID", "r.StoreID != s.identity.StoreID ||", "", "C-F17"},
	{"shares memory with the caller", "s.ensureRow(n.ID).operation = cloneOperation(o)", "s.ensureRow(n.ID).operation = &o", "C-B13"},

	{"stored grant: any grant", "|| grant.Use != op.Use", "", "C-B4"},
	{"stored grant: names are joined", "grant.Use != op.Use", "grant.Use.Issuer+grant.Use.Namespace+grant.Use.Name != op.Use.Issuer+op.Use.Namespace+op.Use.Name", "C-B4"},
	{"stored grant: any intent", "grant.Intent != op.Intent", "false", "C-B4"},
	{"stored grant: any identity", "!grant.For.SameIdentity(op.Caller)", "false", "C-B4"},
	{"stored grant: any epoch", "grant.Epoch != known.Epoch.Number", "false", "C-A23"},
	{"stored grant: no deadline", "isPastDeadline(grant.ExpiresAt, limits.AdmissionLeeway, known.Now)", "false", "C-B8"},
	{"stored grant: the deadline is included", "!now.Before(expiry.Add(leeway))", "now.After(expiry.Add(leeway))", "C-B8"},
	{"stored grant: no leeway", "isPastDeadline(grant.ExpiresAt, limits.AdmissionLeeway,", "isPastDeadline(grant.ExpiresAt, 0,", "C-B8"},
	{"stored grant: the deadline on the process's clock", "grant.ExpiresAt, limits.AdmissionLeeway, known.Now", "grant.ExpiresAt, limits.AdmissionLeeway, time.Now()", "C-B8"},
	{"signed grant: any epoch", "op.IssuedAt.Before(known.Epoch.Since)", "false", "signed grants"},
	{"signed grant: issued at any time", "op.IssuedAt.After(known.Now.Add(limits.IssueSkew))", "false", "signed grants"},
	{"signed grant: any lifetime", "op.ExpiresAt.Sub(op.IssuedAt) > maxLifetimeAt(limits, op.IssuedAt)", "false", "signed grants"},
	{"signed grant: no deadline", "isPastDeadline(op.ExpiresAt, limits.AdmissionLeeway, known.Now)", "false", "signed grants"},
	{"a grant counts as a key", "driver.TermsNone && op.Use.IsKey()", "driver.TermsNone", "keys admit"},

	{"revokes a used grant", "|| s.copyOperation(r.ID) != nil", "", "C-C2"},
	{"reads, then revokes", "s.ensureRow(r.ID).operation =", yield + "s.ensureRow(r.ID).operation =", "C-C1"},
	{"each approval is a new grant", "old != nil {", "false {", "C-A25"},
	{"issues a grant for a used one", "|| known.Operation != nil", "", "a grant isn't issued"},
	{"renews for another grant", "old.Use != g.Use ||", "", "an equal approval"},
	{"renews for another caller", "!old.For.SameIdentity(g.For) ||", "", "an equal approval"},
	{"renews for another intent", "|| old.Intent != g.Intent", "", "an equal approval"},
	{"a new epoch begins without the skew", "s.epoch.Since = now.Add(s.identity.Timings.IssueSkew)", "s.epoch.Since = now", "C-A23"},
	{"a new epoch forgets operations that wait for a person", "!o.Status.Settled() {\n\t\t\trules.AssumeLostCalls", "o.Status.Open() {\n\t\t\trules.AssumeLostCalls", "C-F9"},
	{"a new epoch keeps the owners", "o.Fence++\n\t\t\tif", "if", "C-F9"},
	{"a new epoch keeps the leases", "o.LeaseUntil = now\n\t\t\t}", "}", "C-F9"},

	{"a change is lost beside an error", "if c.Write {\n\t\tr :=", "if c.Write && err == nil {\n\t\tr :=", "a change writes"},
	{"a change reads without a lock", "_, err = s.applyDecision(", yield + "_, err = s.applyDecision(", "C-E4"},
	{"the time is from before the lock", "(time.Time, error) {\n", "(now time.Time, err error) {\n\tearly := s.clock()\n\tdefer func() { now = early }()\n", "C-D16"},
	{"takes over under a lease", "!now.Before(o.RecoverAt) &&", " true &&", "C-D2"},
	{"takes over what is settled", " && r.operation.Status.Open() {", " {", "C-D2"},
	{"finds, then takes over", "var changed []driver.Operation", "var changed []driver.Operation; " + yield, "C-D4"},
	{"takes over the newest first", "return a.RecoverAt.Compare(b.RecoverAt)", "return b.RecoverAt.Compare(a.RecoverAt)", "the longest due"},
	{"an empty list of tenants is all tenants", "field == nil ||", "len(field) == 0 ||", "a takeover is limited"},

	{"short report: any fence", "o.Fence != r.Fence ||", "", "the short report refuses"},
	{"short report: any start of ownership", "!o.OwnedSince.Equal(r.OwnedSince) ||", "", "the short report refuses"},
	{"short report: any status", "o.Status != driver.Admitted ||", "", "the short report refuses"},
	{"short report: any number of permissions", "|| o.Permits > 1", "", "the short report refuses"},
	{"short report: keeps the fence", "o.Fence++ // [M2]", "", "the short report writes"},
	{"short report: keeps the permission", "o.Permitted, o.RecoverAt = 0,", "o.RecoverAt =", "the short report writes"},

	{"purges from the admission", "o.SettledAt.Add(t.RetainOperations)", "o.CreatedAt.Add(t.RetainOperations)", "C-C9"},
	{"purges before the grant can't be admitted", "unusableAt.After(retainedUntil)", "false", "C-C5"},
	{"purges at the end of the margin", "+ time.Microsecond", "", "C-C5"},
	{"purges what is unsettled", "!o.Status.Settled():\n\t\treturn time.Time{}", "false:\n\t\treturn time.Time{}", "C-C10"},
	{"purges a grant at its expiry", "r.grant.ExpiresAt.Add(t.RetainOperations)", "r.grant.ExpiresAt", "an unused grant"},
	{"retention: an erased grant counts as a key", " && op.GrantExpiry.IsZero()", "", "a kind's retention is only"},
	{"retention: forgets a suspected duplicate", " || op.Marks != 0 {\n\t\treturn time", " {\n\t\treturn time", "a kind's retention is only"},
	{"retention: ignores the call window", "callsEnd.After(op.SettledAt.Add(retention))", "false", "a key is kept for its call"},
	{"erases what is unsettled", "!o.Status.Settled():\n\t\treturn driver", "false:\n\t\treturn driver", "an unsettled operation can't"},
	{"an open operation's age counts from its next recovery", "facts.OldestOpen, now.Sub(o.CreatedAt)", "facts.OldestOpen, now.Sub(o.RecoverAt)", "the age of the oldest open"},
	{"erases twice", "case o.Erased != nil:", "case false:", "an erased operation"},
	{"leaves reasons in the log", `r.entries[i].Reason = ""`, "_ = i", "an erased operation"},
	{"reads a grant and its operation at two times", "return s.snapshot(id, now), nil", "k := s.snapshot(id, now); " + yield + "k.Grant = s.snapshot(id, now).Grant; return k, nil", "a snapshot"},
	{"a page begins with the last row of the one before", "newestFirst(after, positionOf(*o)) < 0", "newestFirst(after, positionOf(*o)) <= 0", "operations are listed"},

	{"notices: a search forgets what happened before it", "s.noticesSince.IsZero() && slices", "slices", "no settled operation"},
	{"notices: only what fits is written, and the rest is forgotten", "found[:min(limit, len(found))]", "func() []driver.Notice { for _, n := range found[min(limit, len(found)):] { s.rows[n.Operation.ID].notices[n.Event].DueAt = time.Time{} }; return found[:min(limit, len(found))] }()", "no settled operation"},
	{"notices: earlier settlements have one", "now.Add(-time.Minute)", "time.Unix(0, 0)", "an earlier settlement"},
	{"notices: lost with the sender that took it", "taken[i].DueAt = taken[i].Attempts+1, now.Add(lease)", "taken[i].DueAt = taken[i].Attempts+1, time.Time{}", "a notice without an answer"},
	{"notices: a late answer counts", "|| r.notices[n.Event].Attempts != n.Attempts", "", "an answer counts only"},
	{"stalls: a page ends within a tie", "i >= limit && r.operation.RecoverAt.After(last)", "i >= limit", "no stalled operation"},
	{"stalls: announced as soon as they are due", "now.Sub(o.RecoverAt) >= overdue", "now.Sub(o.RecoverAt) >= 0", "only overdue"},
	{"stalls: announced after each restart", "r.notices[driver.EventStalled] == nil &&", "", "a stalled operation has one"},
	{"stalls: a late drop counts", "&& r.notices[n.Event].Attempts == n.Attempts", "", "a dropped notice"},
	{"pace: reads, then writes", "s.rateLimits[receiver] = next", yield + "s.rateLimits[receiver] = next", "many senders change"}, // [Q14]
	{"pace: all receivers have one", "next := decide(s.rateLimits[receiver], now)", "receiver = \"\"; next := decide(s.rateLimits[receiver], now)", "each receiver has"},
	{"pace: the process's clock", "decide(s.rateLimits[receiver], now)", "decide(s.rateLimits[receiver], time.Now().Add(time.Since(now)))", "each receiver has"},
	{"backlog: a started request expires", "r.request != nil && r.operation == nil", "r.request != nil", "the backlog has"},
	{"progress: an operation is overlooked", "k := driver.Known{Operation: r.operation, Request: r.request,", "k := driver.Known{Request: r.request,", "the progress of"},
	{"progress: a request never expires", "Grant: r.grant, Now: now, Epoch: s.epoch}\n\t\t\tfound[id]", "Grant: r.grant, Now: now.AddDate(-1, 0, 0), Epoch: s.epoch}\n\t\t\tfound[id]", "the progress of requests"},
	{"notices: two senders take the same", "for i := range taken {", yield + "for i := range taken {", "many senders"},

	{"approvals: a key passes the guard", "&& guarded &&", "&& guarded && op.Terms != driver.TermsNone &&", "a guarded kind"},
	{"approvals: a signed grant passes the guard", "&& guarded &&", "&& guarded && op.Terms != driver.TermsSigned &&", "a guarded kind"},
	{"approvals: ignores a process's rule", "guarded || op.Guarded", "guarded || false", "a guarded admission"},
	{"approvals: any grant passes the guard", "return known.Request != nil &&", "return known.Request == nil ||", "a guarded kind"},
	{"approvals: a request counts as approved", "&& known.Request.ApprovedAt.Equal(known.Grant.IssuedAt)", "", "a guarded kind"},
	{"approvals: issues a guarded kind", "||\n\t\tslices.Contains(s.guarded, i.Intent.Kind)", "", "a guarded kind"},
	{"approvals: issues under a request's ID", "|| known.Request != nil", "", "a guarded kind"},
	{"approvals: new rules free the other kinds", "append(s.guarded, kinds...)", "kinds", "a guarded kind"},
	{"approvals: writes beside an error", "err != nil || step.Request == nil", "step.Request == nil", "a step is written"},
	{"approvals: keeps a deleted grant", "r.request, r.grant = cloneRequest(k.Request), nil", "r.request = cloneRequest(k.Request)", "a step is written"},
	{"approvals: forgets a tool call's order", "c := *q\n", "c := *q\nc.Ordered = \"\"\n", "the largest tool call"},
	{"approvals: a no leaves the grant usable", "if step.Revocation != nil", "if false", "a request's revocation"},
	{"approvals: reads, then answers", "k = k.After(step)", yield + "k = k.After(step)", "each of many answers"},
	{"approvals: any number can wait", "|| s.exceedsPendingLimit(step, now)", "", "only so many"},
	{"approvals: a used request is started again", "_, r := range candidates {\n\t\tif r.request", "_, r := range s.withRequest { _, r = candidates, &row{request: r.request, grant: r.grant}\nif r.request", "requests are listed by their stage"},
	{"approvals: lists all tenants", "isSelected(f.Tenants, q.For.Tenant) &&", "", "requests are listed in pages"},
	{"approvals: erases no request", "cloneOperation(*o), nil, nil", "cloneOperation(*o), nil, r.request", "requests are erased"},
	{"approvals: purges a request at its expiry", "r.request.AnswerBy.Add(t.RetainOperations)", "r.request.AnswerBy", "requests are erased"},

	{"approvals: all rules share a limit", "&& rules.SameRule(q, step.Request)", "&& rules.SameRule(q, q)", "only the requests of one rule"},
	{"approvals: a kind's rules share a limit", "&& LastSubmissionRule(a) == LastSubmissionRule(b)", "", "only the requests of one rule"},
	{"approvals: the first rule counts", "LastSubmissionRule(a) == LastSubmissionRule(b)", "a.Log[0].Rule == b.Log[0].Rule", "only the requests of one rule"},
	{"approvals: an answer's rule counts", "LastSubmissionRule(a) == LastSubmissionRule(b)", "a.Log[len(a.Log)-1].Rule == b.Log[len(b.Log)-1].Rule", "only the requests of one rule"},

	{"counts: counts, then writes", "s.quotas[p.Quota] = append(", yield + "s.quotas[p.Quota] = append(", "many callers take"},
	{"counts: one place too many", "len(slots) >= p.Limit", "len(slots) > p.Limit", "many callers take"},
	{"counts: all counts are one", "slots := slices.DeleteFunc(", "p.Quota[31] = 0; slots := slices.DeleteFunc(", "many callers take"},
	{"counts: a place never expires", "now.Sub(old.takenAt) >= p.Period", "false", "a place is free again"},
	{"counts: a place expires late", "now.Sub(old.takenAt) >= p.Period", "now.Sub(old.takenAt) > p.Period", "a place is free again"},
	{"counts: all places expire at midnight", "now.Sub(old.takenAt) >= p.Period", "now.Day() != old.takenAt.Day()", "a place is free again"},
	{"counts: a repeated ID takes a second place", "old.id == p.ID &&", "false &&", "a repeated ID"},
	{"counts: an ID keeps its place all day", "now.Sub(old.takenAt) < rules.SlotReuseWindow", "rules.SlotReuseWindow > 0", "a repeated ID"},
	{"counts: a repeated ID keeps the old period", "slots[i].takenAt = now", "_ = i", "a repeated ID"},
	{"counts: a smaller count forgets places", "] = slots", "] = slots[:min(p.Limit, len(slots))]", "a count obeys"},
	{"counts: counts for another store ID", "case p.StoreID != storeID:", "case false:", "a refused call takes"},

	{"admin log: no entry for an erasure", "s.appendAuditEntry(auditlog.ErasureEntry(ctx, s.identity, *o), now)", "_, _ = now, auditlog.ErasureEntry", "each change of an operator"},
	{"admin log: no entry for an invalidation", "s.appendAuditEntry(driver.NewAdminEntry(ctx, rules.AdminInvalidate), now)", "", "each change of an operator"},
	{"admin log: the process's clock", "e.At = now", "e.At = time.Now()", "each change of an operator"},
	{"admin log: an entry for an idle release", "if slices.Contains(s.guarded, kind) {\n\t\ts.appendAuditEntry", "{\n\t\ts.appendAuditEntry", "a call that changes nothing"},
	{"admin log: keeps the tenant", "auditlog.ErasureEntry(ctx, s.identity, *o)", "driver.AdminEntry{Type: auditlog.ErasureEntry(ctx, s.identity, *o).Type, TenantHash: o.Caller.Tenant}", "an entry keeps nothing"},
	{"admin log: records, then erases", "o.Use, o.Intent.Details, o.Caller, o.Reason,", yield + "o.Use, o.Intent.Details, o.Caller, o.Reason,", "many erasures"},
	{"admin log: lists all tenants", "&& isSelected(f.TenantHashes, e.TenantHash)", "", "the admin log is listed"},
	{"admin log: ends with its operation", "retention := auditlog.AdminLogRetention(&s.identity.Timings)", "retention := min(s.identity.Timings.RetainOperations, auditlog.AdminLogRetention(&s.identity.Timings))", "the admin log outlasts"},

	{"pause: admits with a permit", "o = rules.AdmitPaused(o)", "o.Paused = true", "a paused kind is admitted"},
	{"pause: a decision doesn't see it", "o.Paused = slices.Contains(s.paused, o.Intent.Kind)", "_ = slices.Contains(s.paused, o.Intent.Kind)", "a decision sees"},
	{"pause: is stored in the row", "o.Paused = false", "", "a decision sees"},
	{"pause: a resume ends all pauses", "slices.Delete(s.paused, i, i+1)", "slices.Delete(s.paused, 0, max(i, len(s.paused)))", "paused kinds are listed"},
	{"pause: an outcome doesn't move the call window", "r.operation = cloneOperation(c.Next)", "if c.Next.Status.Settled() { c.Next.CallBy = o.CallBy }; r.operation = cloneOperation(c.Next)", "a decision moves"},
	{"pause: no entry", "s.appendAuditEntry(auditlog.PauseEntry(ctx, kind, reason), now)", "_ = now", "a pause and a resume"},

	{"a closed store says that nothing was admitted", "Class: class, Reason: rules.ReasonClosed", "Class: driver.ErrRefused, Reason: rules.ReasonClosed", "a closed store"},
}

// TestSuiteCatchesWrongStores builds all wrong stores into one program, and runs on each the check that must
// fail.
func TestSuiteCatchesWrongStores(t *testing.T) {
	needtest.LongOnly(t, needtest.PlantedBugs)
	needtest.Programs(t, "go")
	dir := t.TempDir()
	program := filepath.Join(dir, "wrong.test")
	build := exec.Command("go", "test", "-c", "-vet=off", "-o", program, "-overlay", overlay(t, dir), "./wrong")
	if out, err := build.CombinedOutput(); err != nil {
		t.Fatalf("building the wrong stores: %v\n%s", err, out)
	}
	var runs []string
	for i, w := range mutants {
		runs = append(runs, fmt.Sprintf("^TestWrong%d$/^%s", i, regexp.QuoteMeta(w.caughtBy)))
	}
	run := exec.Command(program, "-test.run", strings.Join(runs, "|"), "-test.timeout", "5m")
	run.Dir = dir
	out, _ := run.CombinedOutput() // it fails, as it should
	for i, w := range mutants {
		if failed := fmt.Sprintf("--- FAIL: TestWrong%d/%s",
			i, strings.ReplaceAll(w.caughtBy, " ", "_")); !strings.Contains(string(out), failed) {
			t.Errorf("%s: the check %q doesn't notice", w.name, w.caughtBy)
		}
	}
	if t.Failed() {
		t.Logf("%s", out)
	}
}

// importedSource declares what the copied files of package rules use from its other files.
const importedSource = `package memstore

import "github.com/pawl-go/pawl/internal/rules"

var LastSubmissionRule = rules.LastSubmissionRule
`

// Only make long runs the mutants, so this test reports a patch that a change has outdated.
func TestMutantPatchesApply(t *testing.T) {
	overlay(t, t.TempDir()) // fails unless each patch matches exactly once
}

// overlay writes the wrong stores to dir, each with its copy of memstore's test, and returns the name of a
// file that makes the go command see them below this package.
func overlay(t *testing.T, dir string) string {
	sources, err := filepath.Glob("../memstore/*.go")
	if err != nil || len(sources) == 0 {
		t.Fatal("package memstore isn't there:", err)
	}
	sources = append(sources,
		"../internal/rules/terms.go", "../internal/rules/quota.go", "../internal/rules/key_purge.go")
	ownRules := strings.NewReplacer("package rules", "package memstore", "rules.FailedTerm(", "FailedTerm(",
		"rules.CheckQuotaSlot(", "CheckQuotaSlot(",
		// These files must still use their import.
		"rules.KeyPurgeTime(o, retention,", "KeyPurgeTime(o, retention+0*rules.SlotReuseWindow,",
		"rules.SameRule(", "rules.MaxQuotaSlots > 0 && SameRule(")
	here, err := filepath.Abs("wrong")
	if err != nil {
		t.Fatal(err)
	}
	replace := map[string]string{}
	write := func(name, text string) {
		file := filepath.Join(dir, strings.ReplaceAll(name, "/", "_"))
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		replace[filepath.Join(here, name)] = file
	}
	for i, w := range mutants {
		write(fmt.Sprintf("wrong%d/yield.go", i), yieldSource)
		write(fmt.Sprintf("wrong%d/imported.go", i), importedSource)
		found := 0
		for _, source := range sources {
			b, err := os.ReadFile(source)
			if err != nil {
				t.Fatal(err)
			}
			name := filepath.Base(source)
			found += strings.Count(string(b), w.old)
			text := ownRules.Replace(strings.Replace(string(b), w.old, w.new, 1))
			if name == "suite_test.go" {
				text = strings.Replace(text, `"github.com/pawl-go/pawl/memstore"`,
					fmt.Sprintf(`memstore "github.com/pawl-go/pawl/storetest/wrong/wrong%d"`, i), 1)
				write(fmt.Sprintf("wrong%d_test.go", i),
					strings.Replace(text, "TestStoreConformance(", fmt.Sprintf("TestWrong%d(", i), 1))
			} else if !strings.HasSuffix(name, "_test.go") {
				write(fmt.Sprintf("wrong%d/%s_%s", i, filepath.Base(filepath.Dir(source)), name), text)
			}
		}
		if found != 1 {
			t.Fatalf("%s: package memstore has %q %d times, want 1", w.name, w.old, found)
		}
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		t.Fatal(err)
	}
	file := filepath.Join(dir, "overlay.json")
	if err := os.WriteFile(file, list, 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}
