package console

import (
	"errors"
	"io"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
)

func (v *visit) logFilter() (admin.LogFilter, error) {
	q, err := v.query()
	return admin.LogFilter{Kinds: only(q.Kind), Tenants: only(q.Tenant), Since: q.Since, Until: q.Until, Cursor: q.Cursor}, err
}

func adminLog(v *visit) error {
	f, err := v.logFilter()
	if err != nil {
		return err
	}
	if v.Now, err = v.session.Now(v.ctx); err != nil {
		return err
	}
	var p struct {
		api.AdminLog
		Off bool
	}
	f.Limit = 30
	p.AdminLog, err = v.session.AdminLog(v.ctx, f)
	if p.Off = errors.Is(err, driver.ErrMisconfigured); p.Off {
		v.note(err)
	} else if err != nil {
		return err
	}
	p.Next = v.sealCursor(p.Next)
	v.Section = "admin-log"
	return v.show("admin-log", "Admin log", p)
}

func exportAdminLog(v *visit) error {
	f, err := v.logFilter()
	if err != nil {
		return err
	}
	f.Cursor = ""
	return v.sendCSV(api.ExportOfAdminLog(f), func(w io.Writer) (int, error) {
		return api.WriteAdminLogCSV(v.ctx, w, v.session.AdminLog, f)
	})
}
