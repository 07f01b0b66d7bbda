// Package door has the mistakes that TestDoorsCallNoStore must find.
package door

import (
	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
)

func _(g *pawl.Gate, n driver.Notifier) {
	_ = []any{g.Store().Find, g.Execute, n.Notices, admin.List, access.Direct}
}
