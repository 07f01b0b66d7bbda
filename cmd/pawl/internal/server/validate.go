package server

import (
	"context"
	"reflect"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/memstore"
)

// This file decides whether a reload accepts a configuration. It runs the server's startup code on an empty store in
// memory, so that a reload has no checks of its own, and never waits for the real store [Q23].

// validateReload returns the authentication state of c, or the error with which a server would fail to start with c.
func (p *process) validateReload(ctx context.Context, c config.Config) (*authState, error) {
	auth, err := p.loadAuth(ctx, c, p.current().auth)
	if err != nil {
		return nil, err
	}
	// Startup has checked the settings that are unchanged. Their files can be pipes, or have been removed since.
	if reflect.DeepEqual(c.Notify, p.startConfig.Notify) {
		c.Notify = config.Notify{}
	}
	if reflect.DeepEqual(c.Webhooks, p.startConfig.Webhooks) {
		c.Webhooks = nil
	}
	if c.StorePasswordFile == p.startConfig.StorePasswordFile {
		c.StorePasswordFile = ""
	}
	warnings, err := tryStartup(ctx, c, p.desk().Gate().Store().Identity())
	p.warn(warnings...)
	return auth, err
}

// tryStartup returns the warnings and the error of a server that starts with c, on a store with the realm and the
// timings of identity.
func tryStartup(ctx context.Context, c config.Config, identity driver.Identity) (warnings []string, err error) {
	trial := &process{startConfig: c, checkOnly: true, listensFirst: true}
	defer func() { warnings = trial.warnings.list() }()
	if _, err := trial.prepare(ctx); err != nil {
		return nil, err
	}
	s, err := memstore.New(&memstore.Options{Realm: identity.Realm, Timings: identity.Timings})
	if err != nil {
		return nil, err
	}
	defer s.Close()
	return nil, trial.assemble(ctx, s, func() error { return nil })
}

// timingsTimeout limits how long CheckFile waits for the store's timings.
const timingsTimeout = 3 * time.Second

// CheckFile returns the error with which a running server would reject c on SIGHUP, and the warnings that it would log.
// It checks durations against the store's timings, or during an outage of the store, against the default ones.
func CheckFile(ctx context.Context, c config.Config) (warnings []string, _ error) {
	identity := driver.Identity{Realm: rules.ThisStore}
	if store, err := c.StoreAddress(func(...string) {}); err == nil { // tryStartup reports an invalid address
		readCtx, cancel := context.WithTimeout(ctx, timingsTimeout)
		defer cancel()
		_ = store.Open(readCtx, func(s driver.Store) error { // an outage must not fail the check
			identity = s.Identity()
			return nil
		})
	}
	return tryStartup(ctx, c, identity)
}
