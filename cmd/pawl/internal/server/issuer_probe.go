package server

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/keyset"
	"github.com/pawl-go/pawl/internal/secret"
)

const (
	issuerProbeTimeout = 3 * time.Second
	maxDiscoverySize   = 1 << 20
)

// ProbeIssuers fetches the console's discovery document and every key set that c names by URL, and returns a warning
// for each that fails. They aren't errors, because this host might not reach what the servers can.
func ProbeIssuers(ctx context.Context, c config.Config) (warnings []string) {
	ctx, cancel := context.WithTimeout(ctx, issuerProbeTimeout)
	defer cancel()
	var mu sync.Mutex
	var probes sync.WaitGroup
	start := func(what string, probe func(context.Context, string) error, address string) {
		if _, err := keyset.Open(address); err != nil || !strings.Contains(address, "://") {
			return // Check reports files and invalid URLs
		}
		probes.Go(func() {
			if err := probe(ctx, address); err != nil {
				mu.Lock()
				defer mu.Unlock()
				warnings = append(warnings, fmt.Sprintf("%s: %v", what, err))
			}
		})
	}
	const noKeys = "the keys of %q in %s can't be fetched from this host, so its tokens may not work"
	for issuer, location := range c.GrantIssuers {
		start(fmt.Sprintf(noKeys, issuer, "grant_issuers"), keyset.Probe, location)
	}
	for issuer, provider := range c.IdentityProviders {
		start(fmt.Sprintf(noKeys, issuer, "identity_providers"), keyset.Probe, provider.Keys)
	}
	start("console.openid.issuer can't be used from this host, so sign-in may not work",
		probeDiscovery, c.Console.OpenID.Issuer)
	probes.Wait()
	slices.Sort(warnings)
	return warnings
}

// probeDiscovery returns an error unless the issuer has a discovery document that names exactly this issuer.
func probeDiscovery(ctx context.Context, issuer string) error {
	address := strings.TrimSuffix(issuer, "/") + "/.well-known/openid-configuration"
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address, nil)
	if err != nil {
		return err
	}
	client := httpclient.New()
	defer client.CloseIdleConnections()
	response, err := client.Do(request)
	if err != nil {
		return fmt.Errorf("%w%s", err, secret.AuthorityHint(err))
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return fmt.Errorf("%s responded with the status %d", request.URL.Redacted(), response.StatusCode)
	}
	var document struct {
		Issuer string `json:"issuer"`
	}
	if json.NewDecoder(io.LimitReader(response.Body, maxDiscoverySize)).Decode(&document) != nil {
		return fmt.Errorf("%s isn't a discovery document", request.URL.Redacted())
	}
	if document.Issuer != issuer {
		return fmt.Errorf("its discovery document has the issuer %.200q; use exactly that value", document.Issuer)
	}
	return nil
}
