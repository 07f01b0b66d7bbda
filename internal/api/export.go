package api

import (
	"slices"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// The lists that can be exported.
const (
	OfOperations = "operations"
	OfRequests   = "requests"
	OfAdminLog   = "admin-log"
)

// Export says what an export selected and how it ended, for a line in the log.
type Export struct {
	Of       string   `json:"of"`
	Since    string   `json:"since,omitempty"`
	Until    string   `json:"until,omitempty"`
	Statuses []string `json:"statuses,omitempty"`
	Kinds    []string `json:"kinds,omitempty"`
	Tenants  []string `json:"tenants,omitempty"`
	For      string   `json:"for,omitempty"`
	Narrowed bool     `json:"narrowed,omitempty"` // by a cursor, or by a search, whose text can be a part of details

	Rows     int  `json:"rows"`
	BrokeOff bool `json:"broke_off,omitempty"`
	From          // who exported, if that isn't the credential's own caller
}

// ExportOfOperations describes what WriteCSV writes.
func ExportOfOperations(f admin.Filter) Export {
	e := Export{
		Of:       OfOperations,
		Since:    Time(f.Since),
		Until:    Time(f.Until),
		Statuses: slices.Clone(f.Statuses),
		Kinds:    f.Kinds,
		Tenants:  f.Tenants,
		Narrowed: f.Cursor != "",
	}
	if f.StalledFor != 0 {
		e.Statuses = append(e.Statuses, "stalled")
	}
	return e
}

// ExportOfRequests describes what WriteReviewsCSV writes. An empty tenant selects all.
func ExportOfRequests(f EventFilter, tenant string) Export {
	e := Export{Of: OfRequests, Since: Time(f.Since), Until: Time(f.Until), Kinds: f.Kinds, For: f.For}
	e.Narrowed = f.Cursor != "" || f.Search != "" || f.Answerable
	if f.Waiting || f.Answerable {
		e.Statuses = []string{rules.RequestWaiting}
	} else if f.Status != "" {
		e.Statuses = []string{f.Status}
	}
	if tenant != "" {
		e.Tenants = []string{tenant}
	}
	return e
}

// Ended returns the export with its result. It returns false if the request was refused, so that no export began.
func (e Export) Ended(rows int, err error) (_ Export, began bool) {
	e.Rows = rows
	e.BrokeOff = err != nil
	class := driver.ClassOf(err)
	return e, rows > 0 || class != driver.ErrInvalid && class != driver.ErrRefused
}

// Validate returns ErrInvalid unless a client's report of an export is fit for the log.
func (e Export) Validate() error {
	const mostValues = 100
	switch all := []string{OfOperations, OfRequests, OfAdminLog}; {
	case !slices.Contains(all, e.Of):
		return driver.Errorf(driver.ErrInvalid, "of is %.40q; it must be one of %v", e.Of, all)
	case e.Rows < 0:
		return driver.Errorf(driver.ErrInvalid, "rows must not be negative")
	case max(len(e.Statuses), len(e.Kinds), len(e.Tenants)) > mostValues:
		return driver.Errorf(driver.ErrInvalid, "statuses, kinds, and tenants can each have at most %d values", mostValues)
	}
	for _, text := range slices.Concat([]string{e.Since, e.Until, e.For}, e.Statuses, e.Kinds, e.Tenants) {
		if err := rules.CheckText("each value of the filter", text); err != nil {
			return err
		}
	}
	return nil
}

// AdminLog is one page of the admin log.
type AdminLog struct {
	Entries []admin.LogEntry `json:"entries"`
	Next    string           `json:"next,omitempty"` // the cursor of the next page
}

// ExportOfAdminLog describes what WriteAdminLogCSV writes.
func ExportOfAdminLog(f admin.LogFilter) Export {
	return Export{Of: OfAdminLog, Since: Time(f.Since), Until: Time(f.Until), Kinds: f.Kinds, Tenants: f.Tenants, Narrowed: f.Cursor != ""}
}
