//go:build !darwin && !windows

package desktop

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"strings"

	"github.com/godbus/dbus/v5"
)

// show sends a notification to the freedesktop.org notification service on the D-Bus session bus.
func show(ctx context.Context, title, body string) error {
	address := busAddress(os.Getenv, os.Getuid())
	for candidate := range strings.SplitSeq(address, ";") {
		if candidate != "" && !strings.HasPrefix(candidate, "unix:") { // ctx can't cancel a network dial
			return errors.New("DBUS_SESSION_BUS_ADDRESS must name a Unix socket")
		}
	}
	// dbus.SessionBus would run dbus-launch, whose daemon outlives this process.
	bus, err := dbus.Connect(address, dbus.WithContext(ctx))
	if err != nil {
		return fmt.Errorf("cannot connect to the session's D-Bus: %w", err)
	}
	defer bus.Close()
	const (
		service        = "org.freedesktop.Notifications"
		replacesNone   = uint32(0)
		noIcon         = ""
		defaultTimeout = int32(-1)
	)
	actions, hints := []string{}, map[string]dbus.Variant{}
	return bus.Object(service, "/org/freedesktop/Notifications").
		CallWithContext(ctx, service+".Notify", 0,
			"Pawl", replacesNone, noIcon, title, body, actions, hints, defaultTimeout).Err
}

// busAddress returns the address of the user's session bus. Many MCP hosts start a server without these environment
// variables, so it falls back to systemd's fixed path.
func busAddress(getenv func(string) string, uid int) string {
	dir := cmp.Or(getenv("XDG_RUNTIME_DIR"), fmt.Sprint("/run/user/", uid))
	return cmp.Or(getenv("DBUS_SESSION_BUS_ADDRESS"), "unix:path="+dbus.EscapeBusAddressValue(dir+"/bus"))
}
