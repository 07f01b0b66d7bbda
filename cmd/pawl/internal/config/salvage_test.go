package config

import (
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/service"
)

func TestSalvageAppliesConsoleRestrictions(t *testing.T) {
	last := Config{
		Roles:             map[string][]string{"lead": {"staff"}},
		IdentityProviders: map[string]IdentityProvider{"login": {}},
		Console:           Console{Tokens: true, OpenID: OpenID{Issuer: "login"}, Proxy: Proxy{UserHeader: "User"}},
	}
	for text, want := range map[string]time.Duration{"1h": time.Hour, "99h": 12 * time.Hour, "soon": 0} {
		c, err := last.Salvage(write(t, "listn: x\nconsole: {lifetime: "+text+"}"))
		if err != nil || c.Console.Lifetime != want {
			t.Errorf("with the lifetime %s: got %v, %v", text, c.Console.Lifetime, err)
		}
	}
	const all = "[\nlogin: {}\nroles: {lead: [staff]}\nconsole: {tokens: true, openid: {}, proxy: {user_header: User}}"
	for text, want := range map[string]bool{all: true, strings.ReplaceAll(all, "\n", "\n# "): false} {
		c, err := last.Salvage(write(t, text))
		got := [...]bool{len(c.Roles) > 0, c.Console.Tokens, c.Console.HasOpenID(), c.Console.HasProxy()}
		if err == nil || got != [...]bool{want, want, want, want} {
			t.Errorf("%q keeps %v: %v", text, got, err)
		}
	}
}

// Windows PowerShell's >> appends UTF-16 to a file in UTF-8.
func TestRestrictionsApplyInAFileThatMixesEncodings(t *testing.T) {
	auditor := Credential{TokenFile: "token", Rights: []service.Right{service.Audit}}
	last := Config{Credentials: map[string]Credential{"app": auditor, "bob": auditor}}
	path := write(t, "credentials:\n  app: {}\n"+strings.Join(strings.Split("approvals: []\r\n", ""), "\x00")+"\x00")
	c, err := last.Salvage(path)
	if _, kept := c.Credentials["app"]; err == nil || !kept || len(c.Credentials) != 1 {
		t.Errorf("the credentials are %v, and the error is %v", c.Credentials, err)
	}
	if !HasRules(path) {
		t.Error("--dev would ignore the file's rules")
	}
}
