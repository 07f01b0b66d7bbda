package main

import (
	"context"
	"os"
	"os/signal"
	"runtime"
	"sync/atomic"
	"syscall"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// exitInterrupted is the exit code that shells report after Ctrl-C: 128 + SIGINT.
const exitInterrupted = 130

// A signalHandler is the process's default response to SIGINT and SIGTERM. It travels in the command's context.
type signalHandler struct {
	stops      chan os.Signal
	interrupts chan os.Signal // never read, so it records a SIGINT even if a command handles signals itself
	canRaise   bool           // whether an unhandled SIGINT terminates this process
	hasCleanup atomic.Bool    // see allowCleanup
}

type signalHandlerKey struct{}

// handleSignals returns a context that the first signal cancels. A second one forces an exit, in case a command hangs.
func handleSignals() context.Context {
	h := &signalHandler{
		stops:      make(chan os.Signal, 2),
		interrupts: make(chan os.Signal, 1),
		// The first process of a container survives the signal, and Go then exits with 2, which means "nothing ran".
		canRaise: !signal.Ignored(os.Interrupt) && os.Getpid() != 1,
	}
	ctx, cancel := context.WithCancel(context.WithValue(context.Background(), signalHandlerKey{}, h))
	signal.Notify(h.interrupts, os.Interrupt)
	signal.Notify(h.stops, os.Interrupt, syscall.SIGTERM)
	go func() {
		<-h.stops
		surviveBrokenPipe() // Ctrl-C also ends the reader of a pipeline, such as tee
		cancel()
		<-h.stops
		if h.hasCleanup.Load() { // timeout(1) signals both this process and its group
			time.Sleep(cleanupTimeout)
		}
		exit(ctx, exitInterrupted)
	}()
	return ctx
}

// stopDefaultHandler leaves signals to the command, which must already have registered its own handler.
func stopDefaultHandler(ctx context.Context) {
	if h, ok := ctx.Value(signalHandlerKey{}).(*signalHandler); ok {
		signal.Stop(h.stops)
	}
}

// exit ends the process. If Ctrl-C left the command without a result, it does so by raising SIGINT again. After a
// normal exit, even with 130, a shell assumes that the program has dealt with Ctrl-C, and continues its script.
func exit(ctx context.Context, code int) {
	h, ok := ctx.Value(signalHandlerKey{}).(*signalHandler)
	if !ok || runtime.GOOS == "windows" || code != exitInterrupted && code != driver.ExitCode(driver.ErrPending) {
		os.Exit(code)
	}
	signal.Stop(h.interrupts) // waits for a delivery in progress
	if len(h.interrupts) == 0 {
		os.Exit(code)
	}
	if h.canRaise {
		raise(os.Interrupt)
	}
	os.Exit(exitInterrupted)
}

// raise lets a signal end the process, as it does without a handler.
func raise(s os.Signal) {
	signal.Reset(s)
	if self, err := os.FindProcess(os.Getpid()); err == nil && self.Signal(s) == nil {
		time.Sleep(5 * time.Second) // another thread can receive the signal
	}
}

// cleanupTimeout is the time that allowCleanup leaves after a second signal.
const cleanupTimeout = 2 * time.Second

// allowCleanup lets the caller clean up after the signals that would otherwise end the process at once: SIGHUP, which
// cancels the returned context, and a second SIGINT or SIGTERM. The caller must then call done, which lets a SIGHUP
// take effect.
func allowCleanup(ctx context.Context) (_ context.Context, done func()) {
	h, ok := ctx.Value(signalHandlerKey{}).(*signalHandler)
	if !ok {
		return ctx, func() {}
	}
	h.hasCleanup.Store(true)
	hangups, stop := make(chan os.Signal, 1), func() {}
	if !signal.Ignored(syscall.SIGHUP) { // respect nohup
		signal.Notify(hangups, syscall.SIGHUP)
		ctx, stop = signal.NotifyContext(ctx, syscall.SIGHUP)
	}
	return ctx, func() {
		h.hasCleanup.Store(false)
		stop()
		signal.Stop(hangups) // waits for a delivery in progress
		if len(hangups) > 0 {
			raise(syscall.SIGHUP)
		}
	}
}
