package service

import (
	"maps"
	"slices"
)

// Quotas returns how many quotas an API keeps.
func (a *API) Quotas() int {
	a.quotas.mu.Lock()
	defer a.quotas.mu.Unlock()
	return len(a.quotas.byAccount)
}

// Routes returns the calls that an API serves.
func Routes() []string { return slices.Sorted(maps.Keys(new(API).routes())) }
