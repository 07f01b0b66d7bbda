package server

import (
	"context"
	"errors"
	"net/http"
	"slices"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/core"
)

// A snapshot is everything that a reload can change. It is immutable, and each request uses one snapshot from its
// authentication to its response, so that no request combines two configurations [Q23].
type snapshot struct {
	config config.Config
	auth   *authState
	gates  *access.Gates // the kinds, rules, and users; nil until assemble has built the API

	// unconfirmed has the kinds that have a rule, but for which the store may not require approval yet.
	unconfirmed []string

	rejection error // why the latest file was rejected; config then has only what that file left of the previous one
	authErr   error // why auth lacks some of the access in config, such as that of an unreadable token file
}

// err returns why the snapshot isn't what the configuration file specifies, or nil.
func (s *snapshot) err() error { return errors.Join(s.rejection, s.authErr) }

// current returns the snapshot for new requests.
func (p *process) current() *snapshot { return p.snapshot.Load() }

// loadFirstSnapshot reads the files that the startup configuration needs for authentication, and sets the log level.
func (p *process) loadFirstSnapshot(ctx context.Context) error {
	auth, err := p.loadAuth(ctx, p.startConfig, nil)
	p.snapshot.Store(&snapshot{config: p.startConfig, auth: auth})
	p.applyToProcess(p.current())
	return err
}

// loadAuth is like loadAuthState, and also logs the warnings about c.
func (p *process) loadAuth(ctx context.Context, c config.Config, last *authState) (*authState, error) {
	p.warn(c.Warnings()...)
	p.warn(keyFileWarnings(ctx, c)...)
	return loadAuthState(c, last, p.warn)
}

// publish makes next the current snapshot, without a store call. The gate and the approvals API must already have its
// rules. After startup, the caller must hold p.mu.
func (p *process) publish(next snapshot) {
	p.desk().SetPeople(next.auth.approvers.people)
	p.desk().Gate().SetKindPolicy(core.KindPolicy{
		Allowed:     next.config.AllowedKinds(),
		Suspended:   slices.Concat(next.config.SuspendedKinds(), next.unconfirmed),
		NeedRestart: next.config.KindsThatNeedRestart(p.startConfig),
	})
	gates := core.Unwrap(p.api).Gates.WithDesk(p.approvals) // in pawl check, the API is built without approvals
	// A removed approver and an added one must not complete a request together, even while the store is slow.
	next.gates = gates.Snapshot(recentReloads{replaced: slices.Clone(p.replaced), current: next.auth.approvers})
	p.snapshot.Store(&next)
}

// applyToProcess applies the settings that don't belong to a request.
func (p *process) applyToProcess(s *snapshot) {
	if s.auth.tls != nil {
		p.connections.setAuthorities(s.auth.tls.ClientCAs)
	}
	_ = p.level.UnmarshalText([]byte(s.config.LogLevel)) // config.Load accepts only known levels
}

type authKey struct{}

// withSnapshot gives each request the snapshot that is current when it arrives.
func (p *process) withSnapshot(h http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		s := p.current()
		ctx := context.WithValue(access.WithSnapshot(r.Context(), s.gates), authKey{}, s.auth)
		h.ServeHTTP(w, r.WithContext(ctx))
	})
}

// authOf returns the authentication state of a request's snapshot. Without a snapshot, it accepts nobody.
func authOf(ctx context.Context) *authState {
	if auth, ok := ctx.Value(authKey{}).(*authState); ok {
		return auth
	}
	return &authState{}
}
