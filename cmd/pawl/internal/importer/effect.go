package importer

import (
	"cmp"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// An effect summarizes what a row does to the store. It is much smaller than the records, which a large import couldn't
// keep in memory.
type effect struct {
	adds   bool
	writes bool // also true if it adds
	erases bool

	logsSecondStart bool // this alone leaves the action unchanged

	wasInStore         bool // the store has a record under the ID that no import has added
	mayBeAnotherAction bool
	isIncomplete       bool // the added operation lacks its name, details, or caller
	dropsResult        bool
	postponesErasure   bool // the operation has no final outcome yet

	disagreement *Disagreement
}

func newEffect(r *row, known driver.Known, d rules.ImportDecision) effect {
	stored := known.Operation
	e := effect{
		adds:               d.Write && stored == nil,
		writes:             d.Write,
		wasInStore:         known.Grant != nil || known.Request != nil,
		mayBeAnotherAction: r.MayBeAnotherAction(known),
	}
	name, inStore := r.Use.Name, "unused"
	if stored != nil {
		name, inStore = cmp.Or(name, stored.Use.Name), rules.StatusName(*stored)
		e.wasInStore = !rules.IsImported(*stored)
	}
	if d.Problem != "" {
		e.disagreement = &Disagreement{
			Line: r.line, ID: r.ID.String(), Name: name, Problem: d.Problem,
			InFile: r.StatusName(), InStore: inStore, Differs: d.Differs,
		}
	}
	if d.Problem == rules.OtherAction {
		return e
	}
	e.isIncomplete = e.adds && d.Next.Erased != nil
	e.dropsResult = r.hasResult && len(d.Next.Result) == 0 && (d.Write || rules.IsImported(d.Next))
	if r.wasErased && d.Next.Erased == nil {
		e.erases = d.Next.Status.Settled()
		e.postponesErasure = !e.erases
	}
	return e
}

func (r *row) changesStore() bool { return r.effect.writes || r.effect.erases }

func (r *row) needsWrite() bool { return r.changesStore() || r.effect.logsSecondStart }
