package sqlitestore

import (
	"context"
	"database/sql"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func insertPayment(ctx context.Context, tx *Tx, paidAt time.Time) error {
	const timeFormat = "2006-01-02 15:04:05.999999999-07:00"
	_, err := tx.ExecContext(ctx, "INSERT INTO payments (paid_at) VALUES (?)", paidAt.Format(timeFormat))
	return err
}

func TestFormattedTimeMatchesTheApplicationsOwn(t *testing.T) {
	path, paidAt := newPath(t), time.Now()
	s := openStore(t, path, nil, hooks{})
	execSQL(t, path, "CREATE TABLE payments (paid_at DATETIME, is_formatted DEFAULT true)")
	must.Succeed(t, s.InTx(t.Context(), func(ctx context.Context, tx *Tx, _ driver.Writer) error {
		must.Value(tx.ExecContext(ctx, "INSERT INTO payments VALUES (?, false)", paidAt))
		return insertPayment(ctx, tx, paidAt)
	}))

	own := must.Value(sql.Open("sqlite", path+"?_pragma=busy_timeout(5000)&_time_format=sqlite"))
	defer own.Close()
	for _, isFormatted := range []bool{true, false} {
		const query = "SELECT paid_at = ?, date(paid_at) IS NOT NULL FROM payments WHERE is_formatted = ?"
		var isEqual, isDate bool
		must.Succeed(t, own.QueryRow(query, paidAt, isFormatted).Scan(&isEqual, &isDate))
		if isEqual != isFormatted || isDate != isFormatted {
			t.Errorf("formatted: %v; equal: %v; readable as a date: %v", isFormatted, isEqual, isDate)
		}
	}
}
