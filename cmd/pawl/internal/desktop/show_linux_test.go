package desktop

import "testing"

func TestBusAddressFallsBackToSystemdPath(t *testing.T) {
	for want, environment := range map[string]map[string]string{
		"unix:path=/run/user/1000/bus": nil,
		"unix:path=/my%20folder/bus":   {"XDG_RUNTIME_DIR": "/my folder"},
		"unix:abstract=/tmp/dbus-a":    {"XDG_RUNTIME_DIR": "/other", "DBUS_SESSION_BUS_ADDRESS": "unix:abstract=/tmp/dbus-a"},
	} {
		got := busAddress(func(name string) string { return environment[name] }, 1000)
		if got != want {
			t.Errorf("got %s, want %s", got, want)
		}
	}
}
