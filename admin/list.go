package admin

import (
	"cmp"
	"context"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// Filter selects operations. Fields that are nil or zero select all. An empty list that isn't nil selects
// nothing.
type Filter struct {
	Statuses   []string
	Kinds      []string
	Tenants    []string
	Issuers    []string      // of their grants; "" selects those under a key
	StalledFor time.Duration // only those that recovery should have taken over this long ago
	Cursor     string        // from the previous page
	Limit      int           // at most 1000; the default is 100

	Since time.Time // only those that were created then or later
	Until time.Time // only those that were created earlier
}

// List returns operations, the newest first, and the cursor of the next page. The cursor is empty on the
// last page.
//
// Unsettled operations have an index. For any other filter, List scans the operations in small steps until the page is full, so
// set Since if few of them match.
func List(ctx context.Context, s driver.Store, f Filter) (operations []Operation, next string, err error) {
	filter, err := f.check()
	if err != nil {
		return nil, "", err
	}
	withApproval := !f.Since.IsZero() || !f.Until.IsZero()
	var page driver.Page[driver.Known]
	if scanner, ok := s.(driver.Scanner); ok && needsScan(filter) {
		page, err = scanOperations(ctx, s, scanner, filter, f.Since)
	} else {
		page, err = readOperations(ctx, s, filter, f.Since, withApproval)
	}
	if err != nil {
		return nil, "", err
	}
	for _, k := range page.Items {
		o := operationOf(*k.Operation)
		if withApproval {
			o = o.under(k.Grant)
		}
		operations = append(operations, o)
	}
	return operations, page.Next, nil
}

// needsScan reports whether the store could read many more rows for a filter than it returns.
func needsScan(f driver.Filter) bool {
	if _, err := driver.ParseCursor(f.Cursor); err != nil { // a store can have cursors of its own
		return false
	}
	filtered := f.Statuses != nil || f.Kinds != nil || f.Tenants != nil || f.Issuers != nil
	return filtered && !rules.SelectsOnlyUnsettled(f)
}

// readOperations lets the store apply the filter. With withGrants, it also reads the grants that the store has issued.
func readOperations(
	ctx context.Context, s driver.Store, f driver.Filter, since time.Time, withGrants bool,
) (page driver.Page[driver.Known], _ error) {
	read, err := s.Operations(ctx, f)
	if err != nil {
		return page, err
	}
	page.Next = read.Next
	var granted []driver.OperationID
	var grantedAt []int // the index in the page of each granted operation
	for i, o := range read.Items {
		if o.CreatedAt.Before(since) {
			page.Next = ""
			break
		}
		page.Items = append(page.Items, driver.Known{Operation: &o})
		if withGrants && o.Use.Issuer == s.Identity().Realm {
			granted = append(granted, o.ID)
			grantedAt = append(grantedAt, i)
		}
	}
	found, err := core.FindAll(ctx, s, granted)
	if err != nil {
		return page, err
	}
	for i, k := range found {
		page.Items[grantedAt[i]].Grant = k.Grant
	}
	return page, nil
}

// scanOperations applies the filter to the short forms of the operations, and then reads those that match.
func scanOperations(
	ctx context.Context, s driver.Store, scanner driver.Scanner, f driver.Filter, since time.Time,
) (page driver.Page[driver.Known], _ error) {
	limits := rules.Limits{Tenants: f.Tenants, Kinds: f.Kinds, Issuers: f.Issuers}
	if limits.AllowsNothing() {
		return page, nil
	}
	matches := func(b driver.Brief) bool {
		return rules.Includes(f.Statuses, b.Status) && limits.Allow(b.Caller.Tenant, b.Intent.Kind, b.Issuer)
	}
	var positions []driver.Position
	err := core.Scan(ctx, scanner, driver.Scan{Of: driver.AllOperations, Cursor: f.Cursor}, func(b driver.Brief) bool {
		if b.At.Before(since) {
			return false
		}
		if matches(b) {
			positions = append(positions, b.Position)
		}
		return len(positions) <= driver.PageSize(f.Limit)
	})
	if err != nil {
		return page, err
	}
	listed := driver.PageOf(positions, f.Limit, func(p driver.Position) driver.Position { return p })
	found, err := core.FindAll(ctx, s, rules.IDsOf(listed.Items))
	if err != nil {
		return page, err
	}
	page.Next = listed.Next
	for _, k := range found {
		if k.Operation != nil && matches(k.Operation.Brief()) { // it can have changed since the scan
			page.Items = append(page.Items, k)
		}
	}
	return page, nil
}

// check returns the filter for the store.
func (f Filter) check() (driver.Filter, error) {
	after, err := driver.ParseCursor(f.Cursor)
	if f.Until.IsZero() {
		err = nil // a store can have cursors of its own
	} else if f.Cursor == "" || !after.At.Before(f.Until) {
		f.Cursor = driver.Position{At: f.Until.Add(time.Microsecond - 1)}.Cursor() // rounded up, as a store has microseconds
	}
	err = cmp.Or(err, rules.Limits{Tenants: f.Tenants, Kinds: f.Kinds, Issuers: f.Issuers}.Validate())
	var statuses []driver.Status
	if f.Statuses != nil {
		statuses = []driver.Status{}
	}
	for _, name := range f.Statuses {
		status, wrong := rules.ParseStatus(name)
		statuses, err = append(statuses, status), cmp.Or(err, wrong)
	}
	return driver.Filter{
		Statuses: statuses, Kinds: f.Kinds, Tenants: f.Tenants, Issuers: f.Issuers,
		StalledFor: f.StalledFor, Cursor: f.Cursor, Limit: f.Limit,
	}, err
}
