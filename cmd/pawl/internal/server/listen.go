package server

import (
	"context"
	"net"
	"runtime"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/text/lookalike"
)

// listen opens a TCP listener. setting is the key or flag that supplied the address, for error messages.
func listen(ctx context.Context, setting, address string) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, listenError(setting, address, err)
	}
	return l, nil
}

func listenError(setting, address string, err error) error {
	return driver.Errorf(driver.ErrMisconfigured,
		"cannot serve: %w%s; choose another address with %s", err, lookalike.Hint(address), setting)
}

// checkAddresses returns an error if this host can't listen on the configured addresses, or if they conflict. It
// doesn't bind the configured ports, because pawl check can run while a server is using them.
func checkAddresses(ctx context.Context, c config.Config) error {
	api, err := probeAddress(ctx, "listen", c.Listen)
	if err != nil || c.MonitoringListen == "" {
		return err
	}
	monitoring, err := probeAddress(ctx, "monitoring_listen", c.MonitoringListen)
	if err != nil {
		return err
	}
	// Only on Linux does a wildcard address conflict with a specific address on the same port.
	coversAll := func(ip net.IP) bool {
		return runtime.GOOS == "linux" && (ip == nil || ip.IsUnspecified())
	}
	if api.Port != 0 && api.Port == monitoring.Port &&
		(api.IP.Equal(monitoring.IP) || coversAll(api.IP) || coversAll(monitoring.IP)) {
		return driver.Errorf(driver.ErrMisconfigured,
			"listen and monitoring_listen both have the port %d; change one of them", api.Port)
	}
	return nil
}

// probeAddress resolves address, and verifies that its IP is local by briefly listening on an ephemeral port.
func probeAddress(ctx context.Context, setting, address string) (*net.TCPAddr, error) {
	a, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, listenError(setting, address, err)
	}
	l, err := listen(ctx, setting, (&net.TCPAddr{IP: a.IP, Zone: a.Zone}).String())
	if err != nil {
		return nil, err
	}
	return a, l.Close()
}
