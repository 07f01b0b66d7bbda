package access

import (
	"cmp"
	"context"
	"log/slog"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// ReportExport logs an export that a command has put together from the pages of a list.
func (s *Session) ReportExport(ctx context.Context, e api.Export) error {
	right := Audit
	if e.Of == api.OfRequests {
		right = s.reading()
	}
	if err := s.Need(right); err != nil {
		return err
	}
	if err := e.Validate(); err != nil {
		return err
	}
	if e.Caller != nil {
		if _, err := rules.NormalCaller(driver.Caller(*e.Caller)); err != nil {
			return err
		}
	}
	s.logExport(ctx, e, "command")
	return nil
}

// Export calls write, which returns its number of rows, and then logs the export. via is "http" or "console".
func (s *Session) Export(ctx context.Context, e api.Export, via string, write func() (int, error)) error {
	rows, err := write()
	if e, began := e.Ended(rows, err); began {
		s.logExport(ctx, e, via)
	}
	return err
}

// logExport writes the one line of an export [L3].
func (s *Session) logExport(ctx context.Context, e api.Export, via string) {
	who := s.credential.Caller
	attrs := []slog.Attr{slog.String("of", e.Of), slog.String("via", via)}
	text := func(key, value string) {
		if value != "" {
			attrs = append(attrs, slog.String(key, value))
		}
	}
	list := func(key string, values []string) {
		if len(values) > 0 {
			attrs = append(attrs, slog.Any(key, values))
		}
	}
	if e.Caller != nil && (s.direct || s.Need(OnBehalf) == nil) {
		who.Principal = cmp.Or(e.Caller.Principal, who.Principal)
	}
	text("by", who.Principal)
	text("by_tenant", who.Tenant)
	text("identity_provider", who.IdentityProvider)
	text("credential", s.credential.Name)
	text("since", e.Since)
	text("until", e.Until)
	list("statuses", e.Statuses)
	list("kinds", e.Kinds)
	list("tenants", e.Tenants)
	text("for", e.For)
	if e.Narrowed {
		attrs = append(attrs, slog.Bool("narrowed", true))
	}
	level := slog.LevelInfo
	if e.BrokeOff {
		level = slog.LevelWarn
	}
	attrs = append(attrs, slog.Int("rows", e.Rows), slog.Bool("broke_off", e.BrokeOff))
	cmp.Or(s.gates.log, slog.Default()).LogAttrs(ctx, level, "pawl: export", attrs...)
}
