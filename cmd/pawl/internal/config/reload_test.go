package config

import (
	"strings"
	"testing"
	"time"
)

func TestSalvageAppliesConsoleRestrictions(t *testing.T) {
	last := Config{
		Roles:   map[string][]string{"lead": {"staff"}},
		Console: Console{Tokens: true, OpenID: OpenID{ClientID: "pawl"}, Proxy: Proxy{UserHeader: "User"}},
	}
	for text, want := range map[string]time.Duration{"1h": time.Hour, "99h": 12 * time.Hour, "soon": 0} {
		c, err := last.Salvage(write(t, "listn: x\nconsole: {lifetime: "+text+"}"))
		if err != nil || c.Console.Lifetime != want {
			t.Errorf("with the lifetime %s: got %v, %v", text, c.Console.Lifetime, err)
		}
	}
	const all = "[\nroles: {lead: [staff]}\nconsole: {tokens: true, openid: {}, proxy: {user_header: User}}"
	for text, want := range map[string]bool{all: true, strings.ReplaceAll(all, "\n", "\n# "): false} {
		c, err := last.Salvage(write(t, text))
		got := [...]bool{len(c.Roles) > 0, c.Console.Tokens, c.Console.HasOpenID(), c.Console.HasProxy()}
		if err == nil || got != [...]bool{want, want, want, want} {
			t.Errorf("%q keeps %v: %v", text, got, err)
		}
	}
}
