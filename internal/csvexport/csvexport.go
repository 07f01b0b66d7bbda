// Package csvexport writes operations, approval requests, and the audit log as CSV that is safe to open in a
// spreadsheet. The server, the console, and the command all use it, so their exports are identical. cell.go escapes
// untrusted text, and reverses that for pawl import.
package csvexport

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/csv"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
)

// A csvWriter writes CSV one page at a time. It delays the header until the first page, so that nothing is written if
// the first query fails.
type csvWriter struct {
	out    *csv.Writer
	header []string // nil after the first page
	rows   int      // number of rows passed to out, including those of a failed write

	hasAmounts    map[string]bool // whether any action of a kind has one
	withoutAmount map[string]int  // numbers of actions, by kind
}

func (t *csvWriter) countAmount(kind, amount string) {
	t.hasAmounts[kind] = t.hasAmounts[kind] || amount != ""
	if formatAmountCell(amount) == "" {
		t.withoutAmount[kind]++
	}
}

func (t *csvWriter) stats() api.ExportStats {
	w := api.ExportStats{Rows: t.rows}
	for kind, n := range t.withoutAmount {
		if t.hasAmounts[kind] {
			w.AmountGaps += n
		}
		if t.hasAmounts[kind] || kind != "" && !rules.IsToolKind(kind) {
			w.MissingAmounts += n
		}
	}
	return w
}

func newCSVWriter(w io.Writer, columns ...string) *csvWriter {
	columns[0] = "\ufeff" + columns[0] // without a byte order mark, Excel doesn't read UTF-8
	return &csvWriter{
		out: csv.NewWriter(w), header: columns, hasAmounts: map[string]bool{}, withoutAmount: map[string]int{},
	}
}

func (t *csvWriter) writePage(rows [][]string) error {
	t.rows += len(rows)
	if t.header != nil {
		rows = slices.Insert(rows, 0, t.header)
		t.header = nil
	}
	return t.out.WriteAll(rows)
}

// OperationColumns returns the header that WriteOperations writes.
func OperationColumns() []string {
	return []string{
		"id", "status", "kind", "grant", "key", "issuer", "approved_by", "approved_at",
		"principal", "tenant", "identity_provider",
		"created_at", "settled_at", "settled_by", "result", "result_base64", "reason",
		"duplicate_suspected", "erased", "details", "amount", "currency", "canceled_unsent", "new_id_safe",
		"claim", "no_effect",
	}
}

// WriteOperations writes the operations that f selects as CSV that is safe to open in a spreadsheet. It calls list for
// each page. It returns what it has written, even along with an error.
func WriteOperations(
	ctx context.Context, w io.Writer, list func(context.Context, admin.Filter) (api.OperationList, error),
	f admin.Filter,
) (api.ExportStats, error) {
	if f.Since.IsZero() {
		f.Since = time.Unix(0, 0) // list returns the approvers only if the filter has a time range
	}
	table := newCSVWriter(w, OperationColumns()...)
	for {
		page, err := list(ctx, f)
		if err != nil {
			return table.stats(), err
		}
		var rows [][]string
		for _, o := range page.Operations {
			table.countAmount(o.Kind, o.Amount)
			result := escapeCell(o.Result)
			if _, isExact := UnescapeCell(result); !isExact || strings.Contains(o.Result, "\r") {
				o.ResultBase64 = []byte(o.Result) // CSV readers also drop carriage returns
			}
			rows = append(rows, []string{
				o.ID, o.Status, escapeCell(o.Kind), escapeCell(o.Grant), escapeCell(o.Key), escapeCell(o.Issuer),
				escapeCell(o.ApprovedBy), api.FormatTime(o.ApprovedAt),
				escapeCell(o.Principal), escapeCell(o.Tenant), escapeCell(o.IdentityProvider),
				api.FormatTime(o.CreatedAt), api.FormatTime(o.SettledAt), escapeCell(o.SettledBy),
				result, escapeCell(base64.StdEncoding.EncodeToString(o.ResultBase64)),
				escapeCell(o.Reason),
				strings.Join(o.DuplicateSuspected, "; "), strconv.FormatBool(o.Erased), formatDetailsCell(o.Details),
				formatAmountCell(o.Amount), escapeCell(o.Currency), strconv.FormatBool(o.CanceledUnsent),
				strconv.FormatBool(o.NewIDSafe), escapeCell(o.Claim), strconv.FormatBool(o.NoEffect),
			})
		}
		if err := table.writePage(rows); err != nil || page.Next == "" {
			return table.stats(), err
		}
		f.Cursor = page.Next
	}
}

// eventsInPeriod returns the events of r in f's period, so that exports of adjacent periods have each event once [L2].
func eventsInPeriod(f approvals.Filter, r approvals.Review) []admin.Event {
	return slices.DeleteFunc(slices.Clone(r.Events), func(e admin.Event) bool {
		return e.At.Before(f.Since) || !f.Until.IsZero() && !e.At.Before(f.Until)
	})
}

// WriteRequests is like WriteOperations, but exports approval requests, with one row per event.
//
// Requests can move in the list during the export. One that stops being pending can appear again on a later page, so
// requests that were already written are skipped. One that is requested again moves to the start, so a second pass
// rereads the first pages, unless f has a cursor.
func WriteRequests(w io.Writer, f approvals.Filter, list api.RequestLister) (api.ExportStats, error) {
	table := newCSVWriter(w,
		"operation_id", "id", "status", "kind", "for", "tenant", "identity_provider",
		"at", "what", "by", "credential", "answer", "own", "effect", "why", "rule", "details",
		"by_identity_provider", "by_subject", "by_person", "by_display_name", "amount", "currency")
	f.Limit = 100
	written := map[string]bool{}
	var earliestStart time.Time // a lower bound on the export's start, from the first page
	writePages := func(isSecondPass bool) error {
		for page, err := range api.RequestPages(f, list) {
			if err != nil {
				return err
			}
			if table.header != nil {
				earliestStart = latestSubmission(page)
			}
			var rows [][]string
			for _, r := range page.Approvals {
				if !written[r.OperationID] {
					written[r.OperationID] = true
					r.Amount = cmp.Or(r.Amount, r.WrittenAmount)
					r.Currency = cmp.Or(r.Currency, r.WrittenCurrency)
					table.countAmount(r.Kind, r.Amount)
					rows = append(rows, formatEventRows(r, eventsInPeriod(f, r))...)
				}
			}
			if err := table.writePage(rows); err != nil {
				return err
			}
			reached, ok := desk.ListedSince(page.Next)
			if isSecondPass && ok && (reached.IsZero() || reached.Before(earliestStart)) {
				break
			}
		}
		return nil
	}
	err := writePages(false)
	if err == nil && f.Cursor == "" {
		err = writePages(true)
	}
	return table.stats(), err
}

// latestSubmission returns the time of the newest request that a page or its cursor shows, or zero.
func latestSubmission(page api.ReviewList) (latest time.Time) {
	if reached, ok := desk.ListedSince(page.Next); ok {
		latest = reached
	}
	for _, r := range page.Approvals {
		if r.AskedAt.After(latest) {
			latest = r.AskedAt
		}
	}
	return latest
}

func formatEventRows(r approvals.Review, events []admin.Event) (rows [][]string) {
	details := formatDetailsCell(r.Details)
	for _, e := range events {
		rows = append(rows, []string{
			r.OperationID, escapeCell(r.ID), r.Status, escapeCell(r.Kind),
			escapeCell(r.For), escapeCell(r.Tenant), escapeCell(r.IdentityProvider),
			api.FormatTime(e.At), e.What, escapeCell(e.Source), escapeCell(e.Credential),
			e.Outcome, strconv.FormatBool(e.Own), e.Effect,
			escapeCell(e.Reason), escapeCell(e.Rule), details, escapeCell(e.IdentityProvider), escapeCell(e.Subject),
			escapeCell(e.Person), escapeCell(r.DisplayNames[e.Source]),
			formatAmountCell(r.Amount), escapeCell(r.Currency),
		})
	}
	return rows
}

// WriteAuditLog is like WriteOperations, but exports the audit log.
func WriteAuditLog(
	ctx context.Context, w io.Writer, list func(context.Context, admin.LogFilter) (api.AdminLog, error),
	f admin.LogFilter,
) (api.ExportStats, error) {
	table := newCSVWriter(w, "at", "what", "by", "operation_id", "kind", "change")
	for {
		page, err := list(ctx, f)
		if err != nil {
			return table.stats(), err
		}
		var rows [][]string
		for _, e := range page.Entries {
			rows = append(rows, []string{
				api.FormatTime(e.At), e.What, escapeCell(e.By), e.OperationID, escapeCell(e.Kind), escapeCell(e.Change),
			})
		}
		if err := table.writePage(rows); err != nil || page.Next == "" {
			return table.stats(), err
		}
		f.Cursor = page.Next
	}
}
