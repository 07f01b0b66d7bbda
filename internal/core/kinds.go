package core

import (
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// This file says which kinds only the server performs, and which ones other programs may.

// KindsWithoutTasks returns the kinds whose handlers have NoTasks, and those that were passed to RefuseTasks.
func (g *Gate) KindsWithoutTasks() []string {
	ofHandlers := slices.DeleteFunc(g.Kinds(), func(kind string) bool { return !g.handlers[kind].NoTasks })
	return append(ofHandlers, g.noTasks...)
}

// CanPerform returns an error if only a handler of this gate may perform an intent, and would refuse its details.
func (g *Gate) CanPerform(i driver.Intent) error {
	if h := g.handlers[i.Kind]; h != nil && h.NoTasks && h.Check != nil {
		return h.Check(Call{Operation: driver.Operation{Intent: i}})
	}
	return nil
}

// RefuseTasks makes the gate neither admit nor recover tasks of these kinds. Call it before any request.
func (g *Gate) RefuseTasks(kinds []string) { g.noTasks = kinds }

// forTasks returns the kinds that other programs may perform, or an error if none is left. So a worker still recovers its other
// kinds after one has moved to the server.
func (g *Gate) forTasks(kinds ...string) ([]string, error) {
	for _, kind := range kinds {
		if err := rules.CheckKind(kind); err != nil {
			return nil, err
		}
	}
	left := slices.DeleteFunc(slices.Clone(kinds), func(kind string) bool { return slices.Contains(g.noTasks, kind) })
	if len(left) == 0 && len(kinds) > 0 {
		return nil, rules.Refused(rules.ReasonKind, "the server performs the kind %s itself, so it has no tasks; send the request to POST /v1/operations", rules.Quoted(kinds[0]))
	}
	return left, nil
}

// AllowOnly makes the gates of this process refuse each new grant and task of another kind. Nil allows all. Operations
// that exist can still be read, repeated, and recovered. Call it before any request.
func (g *Gate) AllowOnly(kinds []string) { g.onlyKinds = kinds }

func (g *Gate) checkKind(kind string) error {
	if g.onlyKinds == nil || slices.Contains(g.onlyKinds, kind) {
		return nil
	}
	return rules.Refused(rules.ReasonKind, "the configuration has strict_kinds, and doesn't name the kind %s; "+
		"correct the kind, or add it to kinds or approvals", rules.Quoted(kind))
}
