package sqlitestore

import (
	"context"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
)

// Scan implements [driver.Scanner]. It returns summaries of operations or grants, newest first.
func (s *Store) Scan(ctx context.Context, scan driver.Scan) (rows []driver.Brief, err error) {
	if _, err := scan.Start(); err != nil {
		return nil, err
	}
	at, id, _ := parseCursor(scan.Cursor)
	err = s.readList(ctx, func(t *txn) error {
		return t.forEach("scan_"+storekit.StatementName(scan.Of), func(r *row) {
			rows = append(rows, driver.Brief{
				Position:  driver.Position{At: r.time(), ID: driver.OperationID(r.blob())},
				Issuer:    r.text(),
				Name:      r.text(),
				Intent:    driver.Intent{Kind: r.text(), Details: r.text()},
				Caller:    driver.Caller{IdentityProvider: r.text(), Tenant: r.text(), Principal: r.text()},
				Used:      r.int() == 1,
				Status:    driver.Status(r.int()),
				Marks:     driver.Marks(r.int()),
				RecoverAt: r.time(),
				SettledBy: r.text(),
				Result:    string(r.blob()),
				Reason:    r.text(),
			})
		}, at, id, jsonList(scan.Kinds), jsonList(scan.Tenants), jsonList(scan.Issuers),
			int64(scan.Limit), int64(driver.BriefDetails), int64(driver.BriefResult))
	})
	return rows, err
}
