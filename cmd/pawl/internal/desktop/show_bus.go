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

// show calls the desktop's service for notifications, as the specification of freedesktop.org describes.
func show(ctx context.Context, title, body string) error {
	address := busAddress(os.Getenv, os.Getuid())
	for one := range strings.SplitSeq(address, ";") {
		if one != "" && !strings.HasPrefix(one, "unix:") { // ctx couldn't end the dialing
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
		service      = "org.freedesktop.Notifications"
		replacesNone = uint32(0)
		noIcon       = ""
		usualTimeout = int32(-1)
	)
	actions, hints := []string{}, map[string]dbus.Variant{}
	return bus.Object(service, "/org/freedesktop/Notifications").
		CallWithContext(ctx, service+".Notify", 0, "Pawl", replacesNone, noIcon, title, body, actions, hints, usualTimeout).Err
}

// busAddress returns the address of the user's bus. Many hosts start an MCP server without these variables, and
// systemd keeps the bus at the same place for each login.
func busAddress(getenv func(string) string, user int) string {
	folder := cmp.Or(getenv("XDG_RUNTIME_DIR"), fmt.Sprint("/run/user/", user))
	return cmp.Or(getenv("DBUS_SESSION_BUS_ADDRESS"), "unix:path="+dbus.EscapeBusAddressValue(folder+"/bus"))
}
