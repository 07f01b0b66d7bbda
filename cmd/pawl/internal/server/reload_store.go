package server

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file has the part of a reload that needs the store. It runs after reload.go has applied the configuration.

// completeReloads completes the latest reload, and each one that the channel reread reports, until ctx is done. It
// retries after an error. It logs the result of a signal, and any later result that differs.
// signaled is that reload's snapshot. Calls must not overlap.
func (p *process) completeReloads(ctx context.Context, signaled *snapshot, afterSignal bool, reread <-chan struct{}) {
	logged := reloadResult{}
	for mustLog := afterSignal; ; mustLog = false {
		storeErr := p.completeReload(ctx)
		if ctx.Err() != nil {
			if mustLog && signaled.rejection != nil { // the access that it removed may explain a client's errors
				reloadResult{err: signaled.rejection}.log()
			}
			return
		}
		s := p.current()
		result := reloadResult{
			err:         errors.Join(s.err(), storeErr),
			suspended:   slices.Concat(s.config.SuspendedKinds(), s.unconfirmed),
			restartKeys: p.keysThatNeedRestart(),
		}
		p.reloadFailed.Store(result.err != nil || result.restartKeys != nil)
		if mustLog || !result.equal(logged) {
			result.log()
			logged = result
		}
		var retry <-chan time.Time
		if storeErr != nil {
			retry = time.After(retryInterval)
		}
		select {
		case <-ctx.Done():
			return
		case <-reread:
		case <-retry:
		}
	}
}

// A reloadResult describes the parts of the configuration file that the server doesn't apply.
type reloadResult struct {
	err         error
	suspended   []string // the kinds that start nothing because of err
	restartKeys []string
}

func (r reloadResult) equal(other reloadResult) bool {
	return fmt.Sprint(r.err) == fmt.Sprint(other.err) && slices.Equal(r.restartKeys, other.restartKeys)
}

func (r reloadResult) log() {
	if r.err != nil {
		slog.Error("pawl: the configuration can't be reloaded completely; check who has access, and correct it",
			"error", r.err, "suspended_kinds", r.suspended)
	}
	if r.restartKeys != nil {
		slog.Warn("pawl: restart the server to apply all of the configuration", "keys", r.restartKeys)
	}
	if r.err == nil && r.restartKeys == nil {
		slog.Info("pawl: the configuration is reloaded")
	}
}

// completeReload enables the current rules in the store, and invalidates the pending approvals of users who have lost
// access. It then repeats the diagnosis of approvals, if that is outdated.
func (p *process) completeReload(ctx context.Context) error {
	rulesErr := p.confirmRules(ctx)
	invalidateErr := p.invalidateStaleApprovals(ctx)
	s := p.current()
	if last := p.diagnosed; last == nil || !last.hasSameApprovals(s) {
		p.diagnoseApprovals(ctx)
	}
	p.warnOfUnlistedCredentials()
	return errors.Join(rulesErr, invalidateErr)
}

// hasSameApprovals reports whether the same users can approve the same actions under both snapshots.
func (s *snapshot) hasSameApprovals(other *snapshot) bool {
	return s.auth.hasSameAccess(other.auth) && slices.Equal(s.config.Approvals, other.config.Approvals) &&
		s.config.HasStrictKinds() == other.config.HasStrictKinds() &&
		s.config.IsRestricted() == other.config.IsRestricted()
}

// confirmRules makes the store require approval for the kinds that have rules, if those have changed. The kinds that
// have got their first rule can then start actions again [Q5].
func (p *process) confirmRules(ctx context.Context) error {
	p.mu.Lock()
	isNeeded := p.rulesChanged
	d := p.current().gates.Desk()
	p.mu.Unlock()
	if !isNeeded {
		return nil
	}
	if err := d.Guard(ctx); err != nil {
		return fmt.Errorf("the store hasn't confirmed the approval rules yet, and the server keeps trying: %w", err)
	}
	p.mu.Lock()
	// A signal cancels ctx before its file is applied, so these are still the rules that the store has confirmed.
	if ctx.Err() == nil {
		confirmed := *p.current()
		confirmed.unconfirmed = nil
		p.rulesChanged = false
		p.publish(confirmed)
	}
	p.mu.Unlock()
	return p.warnOfKindsWithoutRules(ctx)
}

// invalidateStaleApprovals invalidates each approval on a pending request that a replaced configuration allowed but the
// current one doesn't [Q11]. A request that is already fully approved is only logged, because stopping it requires
// revoking its grant or resolving its operation.
//
// An approval that was authenticated before the reload can be written after this scan. A replaced configuration
// therefore stays in p.replaced, and later reloads scan again, until no such approval can still be in flight.
//
// p.replaced is only in memory. If a restart removes access, warnOfOpenRequests asks the operator to run pawl void.
func (p *process) invalidateStaleApprovals(ctx context.Context) error {
	p.mu.Lock()
	scanStart := time.Now()
	current := p.current()
	replaced := slices.Clone(p.replaced)
	p.mu.Unlock()
	if len(replaced) == 0 {
		return nil
	}
	by := desk.User{Caller: driver.Caller{Principal: "Pawl"}}
	reviews, err := p.desk().VoidIf(ctx, by, "the configuration has taken that access away",
		recentReloads{replaced: replaced, current: current.auth.approvers}.mustInvalidate)
	for _, r := range reviews {
		if r.Status != rules.RequestWaiting {
			slog.Warn("pawl: a user who lost access has approved an action that is still open",
				"operation", r.OperationID, "advice", core.HowToStop(r.OperationID, r.Status, r.Reason))
			continue
		}
		slog.Info("pawl: invalidated the approval of a user who lost access", "operation", r.OperationID)
	}
	if err != nil {
		return driver.Errorf(driver.ErrUnavailable,
			"cannot yet invalidate the approvals of users who lost access: %w", err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	// A decision can still be written for RequestTimeout after its token was accepted.
	p.replaced = slices.DeleteFunc(p.replaced, func(r *replacedApprovers) bool {
		return scanStart.Sub(r.at) > api.RequestTimeout
	})
	p.publish(*p.current())
	return nil
}
