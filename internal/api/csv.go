package api

import (
	"context"
	"encoding/base64"
	"encoding/csv"
	"fmt"
	"io"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/internal/rules"
)

// table writes CSV page by page. It writes nothing before it has the first page.
type table struct {
	to     *csv.Writer
	header []string // nil after the first page
	rows   int      // that were passed on, even if the writer then failed
}

func newTable(w io.Writer, columns ...string) *table {
	columns[0] = "\ufeff" + columns[0] // without a byte order mark, Excel doesn't read UTF-8
	return &table{to: csv.NewWriter(w), header: columns}
}

func (t *table) addPage(rows [][]string) error {
	t.rows += len(rows)
	if t.header != nil {
		rows = slices.Insert(rows, 0, t.header)
		t.header = nil
	}
	return t.to.WriteAll(rows)
}

// WriteCSV writes all pages of a list of operations, for a spreadsheet, and returns the number of rows.
func WriteCSV(ctx context.Context, w io.Writer, list func(context.Context, admin.Filter) (OperationList, error), f admin.Filter) (int, error) {
	if f.Since.IsZero() {
		f.Since = time.Unix(0, 0) // only the list of a period has the approvers
	}
	t := newTable(w,
		"id", "status", "kind", "grant", "key", "issuer", "approved_by", "approved_at", "principal", "tenant", "identity_provider",
		"created_at", "settled_at", "settled_by", "result", "result_base64", "reason", "duplicate_suspected", "erased", "details")
	for {
		page, err := list(ctx, f)
		if err != nil {
			return t.rows, err
		}
		var rows [][]string
		for _, o := range page.Operations {
			rows = append(rows, []string{
				o.ID, o.Status, cell(o.Kind), cell(o.Grant), cell(o.Key), cell(o.Issuer), cell(o.ApprovedBy), Time(o.ApprovedAt),
				cell(o.Principal), cell(o.Tenant), cell(o.IdentityProvider), Time(o.CreatedAt), Time(o.SettledAt), cell(o.SettledBy),
				cell(o.Result), cell(base64.StdEncoding.EncodeToString(o.ResultBase64)), cell(o.Reason),
				strings.Join(o.DuplicateSuspected, "; "), strconv.FormatBool(o.Erased), detailsCell(o.Details),
			})
		}
		if err := t.addPage(rows); err != nil || page.Next == "" {
			return t.rows, err
		}
		f.Cursor = page.Next
	}
}

// EventFilter selects requests, and their events by the time of each. So adjacent periods share no event, and leave none out.
type EventFilter struct {
	approvals.Filter
	For          string // the asker's principal; empty selects all
	Since, Until time.Time
}

// EventsOf returns the selected events of a request.
func (f EventFilter) EventsOf(r approvals.Review) []admin.Event {
	if f.For != "" && f.For != r.For {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(r.Events), func(e admin.Event) bool { // [L2]
		return e.At.Before(f.Since) || !f.Until.IsZero() && !e.At.Before(f.Until)
	})
}

// WriteReviewsCSV is WriteCSV for requests for approval, with a row for each of their events.
//
// A request moves in the list when it stops waiting, and to its start when it is asked again. So WriteReviewsCSV skips the
// requests that it has written, and finally reads the start again.
func WriteReviewsCSV(w io.Writer, f EventFilter, list func(approvals.Filter) (ReviewList, error)) (int, error) {
	t := newTable(w,
		"operation_id", "id", "status", "kind", "for", "tenant", "identity_provider",
		"at", "what", "by", "credential", "answer", "own", "effect", "why", "rule", "details", "by_identity_provider", "by_subject")
	written := map[string]bool{}
	var begun time.Time // the export didn't begin earlier
	read := func(until func(approvals.Review) bool) error {
		next := f.Filter
		next.Limit = 100
		for {
			page, err := list(next)
			if err != nil {
				return err
			}
			var rows [][]string
			for _, r := range page.Approvals {
				if t.header != nil && r.AskedAt.After(begun) {
					begun = r.AskedAt
				}
				if events := f.EventsOf(r); len(events) > 0 && !written[r.OperationID] {
					written[r.OperationID] = true
					rows = append(rows, eventRows(r, events)...)
				}
			}
			if err := t.addPage(rows); err != nil || page.Next == "" || slices.ContainsFunc(page.Approvals, until) {
				return err
			}
			next.Cursor = page.Next
		}
	}
	err := read(func(approvals.Review) bool { return false })
	if err == nil && f.Cursor == "" {
		err = read(func(r approvals.Review) bool { return r.Status != rules.RequestWaiting && r.AskedAt.Before(begun) })
	}
	return t.rows, err
}

func eventRows(r approvals.Review, events []admin.Event) (rows [][]string) {
	details := detailsCell(r.Details)
	for _, e := range events {
		rows = append(rows, []string{
			r.OperationID, cell(r.ID), r.Status, cell(r.Kind), cell(r.For), cell(r.Tenant), cell(r.IdentityProvider),
			Time(e.At), e.What, cell(e.Source), cell(e.Credential), e.Outcome, strconv.FormatBool(e.Own), e.Effect,
			cell(e.Reason), cell(e.Rule), details, cell(e.IdentityProvider), cell(e.Subject),
		})
	}
	return rows
}

// WriteAdminLogCSV is WriteCSV for the admin log.
func WriteAdminLogCSV(ctx context.Context, w io.Writer, list func(context.Context, admin.LogFilter) (AdminLog, error), f admin.LogFilter) (int, error) {
	t := newTable(w, "at", "what", "by", "operation_id", "kind", "change")
	for {
		page, err := list(ctx, f)
		if err != nil {
			return t.rows, err
		}
		var rows [][]string
		for _, e := range page.Entries {
			rows = append(rows, []string{Time(e.At), e.What, cell(e.By), e.OperationID, cell(e.Kind), cell(e.Change)})
		}
		if err := t.addPage(rows); err != nil || page.Next == "" {
			return t.rows, err
		}
		f.Cursor = page.Next
	}
}

var (
	// notText matches what a spreadsheet could read as a formula, a number, a date, or a boolean.
	notText = regexp.MustCompile(`^[^\pL{]|(?i)^(true|false|(jan|feb|mar|apr|may|jun|jul|aug|sep|oct|nov|dec)\pL*[-/., ]*\d[-/., \d]*)\s*$`)
	// innerFormula matches the start of a formula for a spreadsheet that separates cells by semicolons or tabs, as many in Europe do.
	innerFormula = regexp.MustCompile(`([;\t\r\n][\s"]*)([-+=@])`)
	// control matches what could control a terminal.
	control = regexp.MustCompile(`[^\P{Cc}\t\n\r]`)
)

// cell returns text from users so that it stays text.
func cell(text string) string {
	if notText.MatchString(text) {
		text = "'" + text
	}
	return innerFormula.ReplaceAllString(control.ReplaceAllString(text, "\ufffd"), "$1'$2")
}

// detailsCell cuts the details of a large tool call, because a cell of Excel holds only 32,767 characters.
func detailsCell(details []byte) string {
	if len(details) <= rules.MaxDetails {
		return cell(string(details))
	}
	// A server escapes more characters than the store, and that must not decide what is cut.
	plain := jsontext.Value(slices.Clone(details))
	if err := plain.Canonicalize(jsontext.ReorderRawObjects(false)); err == nil && len(plain) <= rules.MaxDetails {
		return cell(string(details))
	}
	start := strings.ToValidUTF8(string(plain[:min(len(plain), rules.MaxDetails)]), "")
	return cell(fmt.Sprintf("%s… (cut from %d bytes)", start, len(plain)))
}
