package console

import (
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/csvexport"
)

func (v *pageContext) parseLogFilter() (admin.LogFilter, error) {
	q, err := v.parseQuery()
	return admin.LogFilter{
		Kinds: listOfNonEmpty(q.Kind), Tenants: listOfNonEmpty(q.Tenant),
		Since: q.Since, Until: q.Until, Cursor: q.Cursor,
	}, err
}

// serveAuditLog shows one page of the audit log, which records administrative changes such as erasures.
func serveAuditLog(v *pageContext) error {
	f, err := v.parseLogFilter()
	if err != nil {
		return err
	}
	if v.Now, err = v.session.Now(v.ctx); err != nil {
		return err
	}
	f.Limit = 30
	p, err := v.session.AdminLog(v.ctx, f)
	if err != nil {
		return err
	}
	p.Next = v.sealCursor(p.Next)
	v.Section = "admin-log"
	return v.render("admin-log", "Audit log", p)
}

// exportAuditLog sends every entry that matches the filters as CSV.
func exportAuditLog(v *pageContext) error {
	if err := v.allowOnly("kind", "tenant", "from", "to"); err != nil {
		return err
	}
	f, err := v.parseLogFilter()
	if err != nil {
		return err
	}
	return v.sendCSV(api.ExportOfAdminLog(f), func(w *download) (api.ExportStats, error) {
		return csvexport.WriteAuditLog(v.ctx, w, v.session.AdminLog, f)
	})
}
