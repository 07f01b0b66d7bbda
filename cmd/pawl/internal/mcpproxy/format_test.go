package mcpproxy

import (
	"net/http"
	"strings"
	"testing"
)

// The values in this file are those of the released versions. If a test fails, change the code, not the value.

func frozen(t *testing.T, got, want string) {
	t.Helper()
	if got != want {
		t.Errorf("got %+q, want %+q", got, want)
	}
}

func TestFormatOfURL(t *testing.T) {
	name, origin := Target{URL: "https://mcp.example:8443/caf\u00e9?a=1"}.Identify()
	frozen(t, name, "mcp.example-e20444d5")
	frozen(t, origin, "Asked through pawl mcp (headers 52133ddf).")

	header := http.Header{"X-Team": {"b", "\u00e9"}, "Authorization": {`Bearer "1"`}}
	_, origin = Target{URL: "https://mcp.example", Header: header}.Identify()
	frozen(t, origin, "Asked through pawl mcp (headers 25334e50).")
}

func TestFormatOfCommand(t *testing.T) {
	variables := []string{"TOKEN=\u00e9", "PWD=/srv", "SHLVL=2", "_=pawl", "OLDPWD=/", "ACCOUNT=1"}
	for _, c := range []struct{ command, name string }{
		{command: "/usr/bin/billing --live", name: "billing-25b3bbd2"},
		{command: "npx -y @acme/billing@1.2", name: "billing@1.2-4f08a999"},
		{command: "python3.13 -m billing", name: "billing-60b308e2"},
		{command: "node --inspect billing.js", name: "node-91ccbdf1"},
	} {
		name, origin := identifyCommand(strings.Fields(c.command), "/srv/caf\u00e9", variables)
		frozen(t, name, c.name)
		frozen(t, origin, "Asked through pawl mcp in /srv/caf\u00e9 (environment 0d3192fd).")
	}

	_, origin := identifyCommand([]string{"billing"}, "/\xff"+strings.Repeat("\u00e9", 200), nil)
	frozen(t, strings.Replace(origin, strings.Repeat("\u00e9", 148), "*", 1), "Asked through pawl mcp in /?* (environment 4f53cda1).")
}
