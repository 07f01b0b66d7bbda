package server

import (
	"context"
	"net"
	"runtime"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/spelling"
)

// listen listens at the address that a setting has.
func listen(ctx context.Context, setting, address string) (net.Listener, error) {
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", address)
	if err != nil {
		return nil, cannotListen(setting, address, err)
	}
	return l, nil
}

func cannotListen(setting, address string, err error) error {
	return driver.Errorf(driver.ErrMisconfigured, "cannot serve: %w%s; choose another address with %s", err, spelling.Hint(address), setting)
}

// checkAddresses refuses addresses at which this host can't listen. It leaves their ports alone, because the server may
// be running.
func checkAddresses(ctx context.Context, c config.Config) error {
	api, err := ownAddress(ctx, "listen", c.Listen)
	if err != nil || c.MonitoringListen == "" {
		return err
	}
	monitoring, err := ownAddress(ctx, "monitoring_listen", c.MonitoringListen)
	if err != nil {
		return err
	}
	all := func(ip net.IP) bool { // other systems let one address have a port that all addresses have too
		return runtime.GOOS == "linux" && (ip == nil || ip.IsUnspecified())
	}
	if api.Port != 0 && api.Port == monitoring.Port && (api.IP.Equal(monitoring.IP) || all(api.IP) || all(monitoring.IP)) {
		return driver.Errorf(driver.ErrMisconfigured, "listen and monitoring_listen both have the port %d; change one of them", api.Port)
	}
	return nil
}

// ownAddress resolves an address, and tries any free port there.
func ownAddress(ctx context.Context, setting, address string) (*net.TCPAddr, error) {
	a, err := net.ResolveTCPAddr("tcp", address)
	if err != nil {
		return nil, cannotListen(setting, address, err)
	}
	l, err := listen(ctx, setting, (&net.TCPAddr{IP: a.IP, Zone: a.Zone}).String())
	if err != nil {
		return nil, err
	}
	return a, l.Close()
}
