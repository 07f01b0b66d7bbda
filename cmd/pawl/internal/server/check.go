package server

import (
	"cmp"
	"context"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/keyset"
	"github.com/pawl-go/pawl/memstore"
)

// Report is what a check has found out.
type Report struct {
	driver.Facts
	Survey *Survey // nil without a configuration, or if no server can start with it
}

// Check does all that a server does before it takes its ports, but recovers and purges nothing. It returns the facts of the
// store with the server's problems and warnings. After an error, the facts still have the warnings.
func Check(ctx context.Context, c config.Config) (facts Report, err error) {
	p := process{started: c, checking: true}
	defer func() {
		facts.Warnings = append(facts.Warnings, p.warnings...)
		facts.Survey = p.surveyed.Load()
	}()
	store, endTraces, err := p.prepare(ctx)
	if err != nil {
		return facts, err
	}
	defer endTraces()
	assemble := func(s driver.Store) error { return p.assemble(ctx, s, func() error { return nil }) }
	if facts.Facts, err = store.Inspect(ctx); err == nil && len(facts.Problems) == 0 {
		err = store.Open(ctx, assemble) // its realm, timings, and secret must fit too
	} else {
		err = cmp.Or(inMemory(assemble), err)
	}
	if problem := p.callers.Load().certificateProblem(); problem != "" && err == nil {
		facts.Problems = append(facts.Problems, problem)
		p.warnings = slices.DeleteFunc(p.warnings, func(w string) bool { return w == problem })
	}
	return facts, err
}

// inMemory calls do with an empty store, so that an operator can check a configuration before its store exists.
func inMemory(do func(driver.Store) error) error {
	s, err := memstore.New(nil)
	if err != nil {
		return err
	}
	return cmp.Or(do(s), s.Close())
}

// unreadableKeys returns a warning for each file of public keys that can't be used now. Another program may write it later.
func unreadableKeys(ctx context.Context, c config.Config) (warnings []string) {
	try := func(key, issuer, location string) {
		find, err := keyset.Open(location)
		if err != nil || strings.Contains(location, "://") {
			return // the assembly refuses the first, and only requests read a URL
		}
		if _, err := find(ctx, ""); err != nil {
			warnings = append(warnings, fmt.Sprintf("the keys of %q in %s can't be read, so its tokens don't work yet: %v", issuer, key, err))
		}
	}
	for issuer, location := range c.GrantIssuers {
		try("grant_issuers", issuer, location)
	}
	for issuer, provider := range c.IdentityProviders {
		try("identity_providers", issuer, provider.Keys)
	}
	slices.Sort(warnings)
	return warnings
}

// AskReady asks the running server with this configuration whether it can admit operations.
func AskReady(ctx context.Context, c config.Config) error {
	address := cmp.Or(c.MonitoringListen, c.Listen)
	if c.MonitoringListen == "" && c.TLSCertificate != "" {
		return driver.Errorf(driver.ErrMisconfigured, "--ready needs an address without TLS; set monitoring_listen")
	}
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	r, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+address+"/readyz", nil)
	if err != nil {
		return err
	}
	client := httpclient.New()
	defer client.CloseIdleConnections()
	response, err := client.Do(r)
	if err != nil {
		return driver.Errorf(driver.ErrUnavailable, "the server doesn't respond: %w", err)
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return driver.Errorf(driver.ErrUnavailable, "the server can't admit operations now; its log says why")
	}
	return nil
}
