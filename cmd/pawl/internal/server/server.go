// Package server assembles pawl serve from a configuration. The development server and pawl check use the same assembly.
package server

import (
	"cmp"
	"context"
	"crypto/tls"
	"log/slog"
	"net"
	"net/http"
	"os"
	"runtime"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/cmd/pawl/internal/storeurl"
	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/service"
	"github.com/pawl-go/pawl/telemetry"
	"github.com/pawl-go/pawl/webhook"
)

// process is one server.
type process struct {
	path     string // of the configuration
	load     func() (config.Config, error)
	hangups  <-chan os.Signal
	started  config.Config // with what only a restart changes
	latest   config.Config // with what reload changes
	level    slog.LevelVar
	callers  atomic.Pointer[callers]
	surveyed atomic.Pointer[Survey] // of callers; nil before the assembly

	replaced     []replacement // whose answers aren't certainly void yet
	reloadFailed atomic.Bool

	checking bool     // then it neither recovers nor purges
	warnings []string // since the start or the last hangup

	approvals *approvals.Desk
	api       *service.API
	console   *console.Console // nil if it is off
	metrics   *telemetry.Telemetry
	handler   http.Handler    // the API and the webhooks of providers, with metrics
	sender    *webhook.Sender // nil if the configuration names no receiver
}

// Run serves until ctx ends, and then finishes the running requests. It calls load at its start and after each hangup,
// to read the configuration at path.
func Run(ctx context.Context, path string, load func() (config.Config, error), hangups <-chan os.Signal, version string) (err error) {
	p := &process{path: path, load: load, hangups: hangups}
	slog.SetDefault(slog.New(service.LogRequests(slog.NewJSONHandler(os.Stderr, &slog.HandlerOptions{Level: &p.level}))))
	if p.started, err = load(); err != nil {
		return err
	}
	store, endTraces, err := p.prepare(ctx)
	if err != nil {
		return err
	}
	defer endTraces()
	ready := func(url string) error { slog.Info("pawl: ready", "url", url, "version", version); return nil }
	return store.With(ctx, func(s driver.Store) error {
		return p.assemble(ctx, s, func() error { return p.serve(ctx, "listen", ready) })
	})
}

// prepare does all that a server does before it opens its store. end sends the last traces.
func (p *process) prepare(ctx context.Context) (store storeurl.Address, end func(), err error) {
	p.warn(slices.Concat(config.UnknownVariables(os.Environ()))...)
	if err := cmp.Or(p.use(ctx, p.started), checkAddresses(ctx, p.started)); err != nil {
		return store, nil, err
	}
	if store, err = p.started.StoreAddress(p.warn); err != nil {
		return store, nil, err
	}
	end, err = sendTraces(ctx, p.warn)
	return store, end, err
}

// warn logs each warning once, although the files are read each minute.
func (p *process) warn(warnings ...string) {
	for _, w := range warnings {
		if !slices.Contains(p.warnings, w) {
			p.warnings = append(p.warnings, w)
			slog.Warn("pawl: check the configuration", "warning", w)
		}
	}
}

// serve calls ready when it listens. Errors name setting as the source of the address.
func (p *process) serve(ctx context.Context, setting string, ready func(url string) error) error {
	l, err := listen(ctx, setting, p.started.Listen)
	if err != nil {
		return err
	}
	defer l.Close()
	url := "http://" + l.Addr().String()
	if p.callers.Load().tls != nil {
		url = "https://" + l.Addr().String()
		l = tls.NewListener(l, &tls.Config{GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			return p.callers.Load().tls, nil
		}})
	}
	endMonitoring, err := p.monitor(ctx)
	if err != nil {
		return err
	}
	defer endMonitoring()
	ctx, stop := context.WithCancel(ctx)
	var background sync.WaitGroup
	defer background.Wait()
	defer stop()
	background.Go(func() { p.reloadUntil(ctx) })
	if p.sender != nil {
		background.Go(func() { p.sender.Run(ctx) })
	}
	if err := ready(url); err != nil {
		return err
	}
	return p.serveUntil(ctx, l)
}

// serveUntil serves until ctx ends. Then it makes /readyz red and ends long polls, but still accepts
// requests for the delay, so that proxies notice. After that, it waits for running requests, at most until the timeout.
func (p *process) serveUntil(ctx context.Context, l net.Listener) error {
	// With its small heap, a busy server would collect garbage dozens of times a second. This untouched block makes the collector
	// wait for as much more garbage. A higher GOGC would also multiply the memory of a flood of large requests.
	defer runtime.KeepAlive(make([]byte, 16<<20))
	server := p.api.Server()
	server.Handler = p.handler
	if p.started.Console.HasProxy() { // it sends all groups of a person, and again in its own cookies
		server.MaxHeaderBytes = 128 << 10
	}
	ended := make(chan error, 1)
	go func() { ended <- server.Serve(l) }()
	select {
	case err := <-ended:
		return err
	case <-ctx.Done():
	}
	slog.Info("pawl: stopping", "shutdown_delay", p.started.ShutdownDelay.String(), "shutdown_timeout", p.started.ShutdownTimeout.String())
	p.api.Stop()
	time.Sleep(p.started.ShutdownDelay)
	grace, cancel := context.WithTimeout(context.WithoutCancel(ctx), p.started.ShutdownTimeout)
	defer cancel()
	if err := server.Shutdown(grace); err != nil {
		slog.Warn("pawl: some requests were still running when the server stopped", "waited", p.started.ShutdownTimeout.String())
	}
	_ = server.Close()
	<-ended
	return nil
}

// desk returns the internal form of the approvals API.
func (p *process) desk() *desk.Desk { return core.Unseal(p.approvals) }
