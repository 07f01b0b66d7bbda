package server

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
)

const (
	// Other programs renew the files of tokens and certificates. If one was missing for a moment, its access soon returns.
	rereadAfter        = time.Minute
	rereadAfterFailure = 5 * time.Second
)

// reloadUntil reads the configuration again after each signal, and its files of tokens and certificates regularly.
func (p *process) reloadUntil(ctx context.Context) {
	var unloaded, failed error // unloaded lasts until the next signal
	for {
		pause := rereadAfter
		if failed != nil {
			pause = rereadAfterFailure
		}
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
			before := failed
			failed = p.reload(ctx, p.latest)
			p.reloadFailed.Store(unloaded != nil || failed != nil)
			if failed != nil && (before == nil || before.Error() != failed.Error()) {
				logFailedReload(failed)
			}
		case <-p.hangups:
			p.warnings = nil
			var next config.Config
			next, unloaded = p.load()
			if unloaded != nil {
				var unread error
				next, unread = p.latest.Salvage(p.path)
				unloaded = errors.Join(unloaded, unread)
			}
			failed = p.reload(ctx, next)
			p.reloadFailed.Store(unloaded != nil || failed != nil)
			p.logReload(errors.Join(unloaded, failed))
		}
	}
}

func (p *process) logReload(err error) {
	if err != nil {
		logFailedReload(err)
	} else {
		slog.Info("pawl: the configuration is reloaded")
	}
	if keys := p.started.NeedRestart(p.latest); keys != nil {
		slog.Warn("pawl: restart the server to apply all of the configuration", "keys", keys)
	}
}

func logFailedReload(err error) {
	slog.Error("pawl: the configuration can't be reloaded completely; check who has access, and correct it", "error", err)
}

// reload applies as much of a configuration as it can, and voids the answers of those who may no longer give them.
func (p *process) reload(ctx context.Context, c config.Config) error {
	last := p.callers.Load()
	before := last.approvers
	unusable := p.use(ctx, c)
	after := p.callers.Load().approvers
	if !after.equal(before) {
		p.desk().SetPeople(after.people)
		p.warn(before.split(after)...)
		p.replaced = append(p.replaced, replacement{approvers: before, at: time.Now()})
	}
	if surveyed := p.surveyed.Load(); surveyed != nil && !last.sameAccess(p.callers.Load()) {
		p.survey(surveyed.realm)
	}
	p.warnOfUnlistedApprovers()
	return errors.Join(unusable, p.voidLostAnswers(ctx, after))
}

// use replaces what a running server can replace. After an error, it has replaced the rest.
func (p *process) use(ctx context.Context, c config.Config) error {
	p.warn(c.Warnings()...)
	p.warn(unreadableKeys(ctx, c)...)
	next, err := openCallers(c, p.callers.Load(), p.warn)
	p.callers.Store(next)
	p.latest = c
	return errors.Join(err, p.level.UnmarshalText([]byte(c.LogLevel)))
}

// replacement is who could answer before a reload.
type replacement struct {
	approvers approvers
	at        time.Time
}

// voidLostAnswers voids each open yes that a replaced configuration allowed, and the present one doesn't [Q11]. It
// forgets a replaced one only after no answer under it can still arrive.
func (p *process) voidLostAnswers(ctx context.Context, present approvers) error {
	if len(p.replaced) == 0 {
		return nil
	}
	begun := time.Now()
	by := desk.Person{Caller: driver.Caller{Principal: "Pawl"}}
	reviews, err := p.desk().VoidIf(ctx, by, "the configuration has taken that access away", func(yes desk.Yes) bool {
		return slices.ContainsFunc(p.replaced, func(r replacement) bool { return r.approvers.lose(present, yes) })
	})
	for _, r := range reviews {
		if r.Status == rules.RequestApproved {
			slog.Warn("pawl: a person who lost access has approved an action that hasn't started; to stop it, revoke its grant",
				"operation", r.OperationID)
			continue
		}
		slog.Info("pawl: the yes of a person who lost access is void", "operation", r.OperationID)
	}
	if err != nil {
		return driver.Errorf(driver.ErrUnavailable, "the answers of people who lost access aren't void yet: %w", err)
	}
	// A decision can still be written for RequestTimeout after its token was accepted.
	p.replaced = slices.DeleteFunc(p.replaced, func(r replacement) bool { return begun.Sub(r.at) > api.RequestTimeout })
	return nil
}
