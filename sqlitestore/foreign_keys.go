package sqlitestore

import (
	"context"
	"log/slog"
)

// A foreignKeyCheck warns once if the application's tables have foreign keys that its transactions don't enforce. The
// store doesn't enable them itself, because ON DELETE CASCADE would start to delete rows in existing applications.
type foreignKeyCheck struct {
	schemaVersion int64 // at the last check; an application can create its tables at any time
	warned        bool
}

func (f *foreignKeyCheck) warnIfIgnored(ctx context.Context, c *conn, log *slog.Logger) error {
	if f.warned {
		return nil
	}
	ctx = context.WithoutCancel(ctx) // an interrupt could reach the caller's next statement
	checked := f.schemaVersion
	err := c.query(ctx, "PRAGMA schema_version", func(r *row) { f.schemaVersion = r.int() })
	if err != nil || f.schemaVersion == checked {
		return err
	}
	return c.query(ctx, "select_ignored_foreign_key", func(r *row) {
		f.warned = true
		log.WarnContext(ctx, "the SQLite store's transactions ignore your foreign keys, including ON DELETE CASCADE; "+
			"to enforce them, see docs/guides/same-transaction.md", "table", r.text())
	})
}
