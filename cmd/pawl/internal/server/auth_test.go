package server

import (
	"context"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/service"
)

// deployment is a directory with a server's files.
type deployment struct {
	*testing.T
	dir string
}

func (d *deployment) write(name, text string) {
	d.Helper()
	if err := os.WriteFile(filepath.Join(d.dir, name), []byte(text), 0o600); err != nil {
		d.Fatal(err)
	}
}

// The test covers an identity provider's token and a static token.
func TestTokensAuthenticateAsConfigured(t *testing.T) {
	d := &deployment{T: t, dir: t.TempDir()}
	token := d.identityProvider()(claims{"email": "alice", "org": "acme", "sid": "s1", "groups": "agents"})
	d.write("carol.token", "0123456789abcdef")
	d.write("pawl.yaml", `store: sqlite:pawl.db
credentials:
  carol: {token_file: carol.token, rights: [execute], principal: carol, tenant: acme, identity_provider: login, kinds: [a], requests_per_second: 7}
identity_providers:
  login: {audience: pawl, keys: keys.json, user: email, tenant: org, generation: sid, scopes: groups, rights: {agents: [execute]}, issuers: [b]}
`)
	c, err := config.Load(filepath.Join(d.dir, "pawl.yaml"), nil)
	if err != nil {
		t.Fatal(err)
	}
	a, err := loadAuthState(c, nil, new(process).warn)
	if err != nil {
		t.Fatal(err)
	}
	for token, want := range map[string]service.Credential{
		token: {
			Caller: pawl.Caller{
				Principal: "alice", Tenant: "acme", IdentityProvider: "login",
				Scopes: []string{"agents"}, Generation: "s1",
			},
			Rights: []service.Right{service.Execute},
			Limits: pawl.Limits{Tenants: []string{"acme"}, Issuers: []string{"b"}},
			Groups: []string{"agents"}, OwnTenant: true, Email: "alice",
		},
		"0123456789abcdef": {
			Caller: pawl.Caller{Principal: "carol", Tenant: "acme", IdentityProvider: "login"}, Name: "carol", Rate: 7,
			Rights: []service.Right{service.Execute}, Limits: pawl.Limits{Kinds: []string{"a"}},
		},
	} {
		got, err := a.authenticate(t.Context(), token)
		if diff := cmp.Diff(want, got); err != nil || diff != "" {
			t.Errorf("%v, the credential differs (-want +got):\n%s", err, diff)
		}
	}
}

// The server must pick up the new token without a signal.
func TestServe_RereadsRotatedTokenFile(t *testing.T) {
	d := &deployment{T: t, dir: t.TempDir()}
	d.write("carol.token", "the-first-token-1")
	synctest.Test(t, func(t *testing.T) {
		d.T = t
		d.withServer("", func(p *process) {
			ctx, stop := context.WithCancel(t.Context())
			var reloading sync.WaitGroup
			defer reloading.Wait()
			defer stop()
			reloading.Go(func() { p.reloadUntil(ctx) })
			d.write("carol.token", "the-second-token-2")
			time.Sleep(time.Minute)
			synctest.Wait()
			if _, err := p.current().auth.authenticate(t.Context(), "the-second-token-2"); err != nil {
				t.Error(err)
			}
		})
	})
}
