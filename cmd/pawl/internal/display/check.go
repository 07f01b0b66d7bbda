package display

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/pawl-go/pawl/cmd/pawl/internal/server"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/storekit"
)

// Check returns the report of pawl check. backlog is nil if it wasn't counted.
func Check(report server.Report, backlog *access.Backlog) Table {
	rows := append(factRows(report.Facts), sharedKeyRows(report.SharedKeys)...)
	if backlog != nil {
		rows = append(rows, backlogRows(*backlog)...)
	}
	if report.Survey != nil {
		rows = append(rows, surveyRows(*report.Survey)...)
	}
	return rows
}

func factRows(f driver.Facts) Table {
	rows := Table{{"guarantee", cmp.Or(f.Guarantee, "none")}}
	for _, list := range []struct {
		name  string
		texts []string
	}{{"PROBLEM", f.Problems}, {"warning", f.Warnings}, {"setting", f.Settings}, {"declared", f.Declared}} {
		for _, t := range list.texts {
			rows = append(rows, []any{list.name, t})
		}
	}
	if len(f.KeysPerCaller) > 0 {
		rows = append(rows, []any{"declared", "keys per caller: " + strings.Join(f.KeysPerCaller, ", ")})
	}
	if len(f.Problems) > 0 && f.Unsettled == 0 { // the problem may have prevented counting, so 0 could mislead
		return rows
	}
	unsettled := fmt.Sprintf("%d; %d need an operator, and %d are stalled", f.Unsettled, f.Waiting, f.Stalled)
	if f.Unsettled > 0 {
		unsettled += "; the oldest is " + formatCell(f.Oldest) + " old"
	}
	return append(rows, []any{"unsettled", unsettled})
}

// sharedKeyRows lists the operations of the keys that several callers have used, by kind.
func sharedKeyRows(shared storekit.SharedKeys) (rows Table) {
	for _, kind := range slices.Sorted(maps.Keys(shared.Counts)) {
		rows = append(rows, []any{"shared keys", fmt.Sprintf(
			"%d operations of the kind %s share a key with another caller's, so their actions may have run twice",
			shared.Counts[kind], kind)})
		for _, op := range shared.Operations {
			if op.Kind != kind {
				continue
			}
			key := strconv.Quote(op.Key)
			if op.Tenant != "" {
				key += " in the tenant " + strconv.Quote(op.Tenant)
			}
			rows = append(rows, []any{"", fmt.Sprintf("%s for %q: %s, %s", key, op.Principal, op.ID, op.Status)})
		}
		if omitted := shared.Omitted(kind); omitted > 0 {
			more := fmt.Sprintf("and %d more; see pawl operations --csv --kind %s", omitted, kind)
			rows = append(rows, []any{"", more})
		}
	}
	return rows
}

// backlogRows summarizes pending and expired requests, and undelivered notifications. It returns nil if there are none.
func backlogRows(b access.Backlog) (rows Table) {
	if b.Waiting > 0 || b.Expired > 0 {
		requests := fmt.Sprintf("%d wait for an answer, and %d of these expire soon; %d expired in the last 24 hours",
			b.Waiting, b.Expiring, b.Expired)
		if b.Waiting > 0 {
			requests += "; the oldest has waited for " + formatCell(b.Oldest)
		}
		rows = append(rows, []any{"requests", requests})
	}
	if b.Undelivered > 0 {
		rows = append(rows, []any{"notices", fmt.Sprintf("%d undelivered; see pawl notices", b.Undelivered)})
	}
	return rows
}

// surveyRows lists each approval rule, followed by the approvers who can decide its requests.
func surveyRows(s server.Survey) (rows Table) {
	if len(s.Rules) == 0 {
		return nil
	}
	for _, r := range s.Rules {
		rows = append(rows, []any{"rule", r.Rule})
		for _, a := range r.Approvers {
			rows = append(rows, []any{"  by", describeApprover(a) + "; " + describeTenants(a)})
		}
		switch {
		case r.CanBeMet:
		case s.DirectOnly:
			rows = append(rows, []any{"  by", "approvers with direct access to the store; see pawl help approve"})
		default:
			rows = append(rows, []any{"", "this rule can never be met here"})
		}
	}
	return append(rows, []any{"rules", "have the fingerprint " + s.Fingerprint})
}

func describeApprover(a server.EligibleApprover) string {
	switch {
	case a.Credential != "" && a.Person != "":
		return fmt.Sprintf("%q, with the credential %q", a.Person, a.Credential)
	case a.CountsAsOne:
		return fmt.Sprintf("any name that the credential %q sends, counted as one approver", a.Credential)
	case a.Credential != "":
		return fmt.Sprintf("any name that the credential %q sends", a.Credential)
	}
	signIn := "signed in at " + a.SignIn
	if a.SignIn == "proxy" {
		signIn = "signed in at the console's proxy"
	}
	switch {
	case a.Person == "":
		return fmt.Sprintf("each member of %s, %s", quoteAll(a.Groups), signIn)
	case a.Groups != nil:
		return fmt.Sprintf("%q as a member of %s, %s", a.Person, quoteAll(a.Groups), signIn)
	}
	return fmt.Sprintf("%q, %s", a.Person, signIn)
}

func describeTenants(a server.EligibleApprover) string {
	switch {
	case a.AnyTenant && a.SignIn != "":
		return "for their own tenant"
	case a.AnyTenant:
		return "for any tenant"
	case slices.Equal(a.Tenants, []string{""}):
		return "for requests without a tenant"
	case len(a.Tenants) == 1:
		return "for the tenant " + quoteAll(a.Tenants)
	}
	return "for the tenants " + quoteAll(a.Tenants)
}

func quoteAll(names []string) string {
	var quoted []string
	for _, name := range names {
		quoted = append(quoted, strconv.Quote(name))
	}
	return strings.Join(quoted, " and ")
}
