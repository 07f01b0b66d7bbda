package service

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// Timing of the readiness checks.
const (
	storeCheckInterval = 2 * time.Second
	storeCheckTimeout  = 5 * time.Second
)

// watchStore periodically checks the store and evicts idle quotas, until Stop is called.
func (a *API) watchStore() {
	for wait.Sleep(a.lifetime, storeCheckInterval) {
		a.checkStore()
		a.quotas.evictIdle()
	}
}

// An outage is what has been logged about the current series of failed checks.
type outage struct {
	checks int
	cause  string
}

// isNewCause counts a failed check, and reports whether to log it. The first error is often only a closed connection,
// so a later, different one is logged too: at once at the start of an outage, and then about once a minute.
func (o *outage) isNewCause(err error) bool {
	o.checks++
	if err.Error() == o.cause || o.checks > 5 && o.checks%30 != 0 {
		return false
	}
	o.cause = err.Error()
	return true
}

// checkStore updates a.unready, which is nil if the store confirms a write and meets its guarantees. It logs only
// changes, and includes the store's error.
func (a *API) checkStore() {
	ctx, cancel := context.WithTimeout(a.lifetime, storeCheckTimeout)
	defer cancel()
	err := a.gates.Ready(ctx)
	if a.lifetime.Err() != nil {
		return
	}
	wasReady := a.unready.Swap(describeUnready(err)) == nil
	switch {
	case err != nil && a.outage.isNewCause(err):
		a.log.LogAttrs(ctx, slog.LevelError, "pawl: the store can't admit operations", errorChainAttrs(err)...)
	case err == nil && !wasReady:
		a.outage = outage{}
		a.log.LogAttrs(ctx, slog.LevelInfo, "pawl: the store admits operations again")
	}
}

// describeUnready returns what /readyz says about a check's error, or nil if there is none.
func describeUnready(err error) *string {
	switch {
	case err == nil:
		return nil
	case driver.ReasonOf(err) == rules.ReasonStoreStopped:
		return new(rules.StoreStoppedText + "; see the server's log for the repair")
	}
	return new("the store can't admit operations now; see the server's log for the cause")
}

type healthBody struct {
	Status string `json:"status"`
}

// serveHealth is the liveness probe. It doesn't depend on the store.
func (a *API) serveHealth(w http.ResponseWriter, _ *http.Request) {
	writeJSON(w, http.StatusOK, healthBody{"ok"})
}

// serveReadiness is the readiness probe. It reports the last check's result, so a probe never queries the store.
func (a *API) serveReadiness(w http.ResponseWriter, _ *http.Request) {
	switch unready := a.unready.Load(); {
	case a.lifetime.Err() != nil:
		writeResponse(w, pawl.Operation{}, api.Unavailable("the server is stopping; use another one"))
	case unready != nil:
		writeResponse(w, pawl.Operation{}, api.Unavailable(*unready))
	default:
		writeJSON(w, http.StatusOK, healthBody{"ready"})
	}
}
