package service

import (
	"context"
	"log/slog"
	"net/http"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/wait"
)

// The times of the checks whether the store admits operations.
const (
	checkEvery   = 2 * time.Second
	longestCheck = 5 * time.Second
)

// watchStore checks the store until Stop.
func (a *API) watchStore() {
	for wait.Sleep(a.open, checkEvery) {
		a.checkStore()
		a.quotas.forget()
	}
}

// checkStore finds out whether the store confirms a write and gives its guarantees. It logs only changes, with the
// store's own error.
func (a *API) checkStore() {
	ctx, cancel := context.WithTimeout(a.open, longestCheck)
	defer cancel()
	err := a.gates.Ready(ctx)
	if a.open.Err() != nil || a.ready.Swap(err == nil) == (err == nil) {
		return
	}
	if err != nil {
		a.log.LogAttrs(ctx, slog.LevelError, "pawl: the store can't admit operations", causes(err)...)
		return
	}
	a.log.LogAttrs(ctx, slog.LevelInfo, "pawl: the store admits operations again")
}

type stateBody struct {
	Status string `json:"status"`
}

func (a *API) health(w http.ResponseWriter, _ *http.Request) {
	write(w, http.StatusOK, stateBody{"ok"})
}

func (a *API) readiness(w http.ResponseWriter, _ *http.Request) {
	switch {
	case a.open.Err() != nil:
		respond(w, pawl.Operation{}, api.Unavailable("the server is stopping; use another one"))
	case !a.ready.Load():
		respond(w, pawl.Operation{}, api.Unavailable("the store can't admit operations now; the server's log says why"))
	default:
		write(w, http.StatusOK, stateBody{"ready"})
	}
}
