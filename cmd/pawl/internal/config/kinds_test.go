package config

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestKindsAreStrictInAFileWithARule(t *testing.T) {
	const (
		rule     = "approvals: [{kind: pay}]\n"
		channels = "notify: {format: slack, url_file: chat.url, channels: {pays: pay.url}}\n"
	)
	for _, c := range []struct {
		text, wantError string
		wantKinds       []string
	}{
		{text: ""},
		{text: "kinds: {mail: {}}\n" + channels},
		{text: rule, wantError: "kinds is missing"},
		{text: rule + "strict_kinds: true", wantKinds: []string{"pay"}},
		{text: rule + "kinds: {pay: {}, mail: {}}", wantKinds: []string{"mail", "pay"}},
		{text: rule + "kinds: {pays: {}}", wantError: "the rule for pay has no entry in kinds"},
		{text: rule + "kinds: {pay: {}}\n" + channels, wantError: `notify.channels has the kind "pays"`},
		{text: rule + "strict_kinds: false\nkinds: {pays: {}}\n" + channels},
	} {
		loaded, err := Load(write(t, validConfig+c.text), nil)
		if (err == nil) != (c.wantError == "") || !strings.Contains(fmt.Sprint(err), c.wantError) {
			t.Errorf("%s\ngot the error %v, want %q", c.text, err, c.wantError)
		}
		kinds := slices.Compact(slices.Sorted(slices.Values(loaded.AllowedKinds())))
		if err == nil && !slices.Equal(kinds, c.wantKinds) {
			t.Errorf("%s\nallows the kinds %q, want %q", c.text, kinds, c.wantKinds)
		}
	}
}

func TestReloadAllowsNoKindWhoseSettingsNeedARestart(t *testing.T) {
	load := func(kinds string) Config {
		return must.Value(Load(write(t, validConfig+"strict_kinds: true\nkinds: "+kinds), nil))
	}
	next := load("{pay: {call_timeout: 5s}, mail: {}, refund: {provider_file: refund.yaml}}")
	got := slices.Sorted(slices.Values(next.KindsThatNeedRestart(load("{pay: {}}"))))
	if !slices.Equal(got, []string{"refund"}) {
		t.Errorf("the kinds %q need a restart", got)
	}
}

func TestAmbiguousTenantIsAnError(t *testing.T) {
	const ann = "  ann: {token_file: a, principal: ann, tenant: acme, "
	for text, want := range map[string]string{
		ann + "rights: [audit]}":                  `add tenants: ["acme"]`,
		ann + "rights: [execute, evidence]}":      "keep tenant",
		ann + "rights: [audit], tenants: [acme]}": "<nil>",
		ann + "rights: [execute, approve]}":       "<nil>",

		"identity_providers: {i: {audience: a, keys: k, tenant: org, tenants: [acme]}}": "delete tenants, and keep tenant",
	} {
		if _, err := Load(write(t, validConfig+text), nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s\ngot the error %v, want %q", text, err, want)
		}
	}
}
