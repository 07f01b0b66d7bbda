package config

import (
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestLoadRulesTakesNothingThatIsReal(t *testing.T) {
	t.Setenv("PAWL_STORE", "sqlite:real.db")
	path := filepath.Join(t.TempDir(), "pawl.yaml")
	must.Succeed(t, os.WriteFile(path, []byte(`
store: sqlite:real.db
monitoring_listen: 127.0.0.1:9464
signing_keys: grants.keys
credentials: {shop: {token_file: shop.token, principal: shop, rights: [execute]}}
notify: {format: slack, url_file: chat.url}
console: {url: "https://pawl.example/console/", tokens: true}
kinds: {refund.create: {provider_file: stripe.yaml}, deploy: {call_timeout: 1m}}
strict_kinds: true
approvals: [{kind: refund.create, role: lead, start_at_once: true}]
`), 0o600))
	want := Config{
		StrictKinds: new(true),
		Kinds:       map[string]Kind{"refund.create": {}, "deploy": {CallTimeout: time.Minute}},
		Approvals:   []Rule{{Kind: "refund.create", Role: "lead"}},
	}
	if got := must.Value(LoadRules(path)); !reflect.DeepEqual(got, want) {
		t.Errorf("got\n%v\nwant\n%v", got, want)
	}
}
