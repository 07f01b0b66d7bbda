package access

import (
	"context"
	"maps"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// A scan doesn't return reasons, so each reason costs a read. All operations of a kind use the same credentials, so a
// few of them are enough.
const (
	reasonsAtEachEnd = 5 // of a kind's newest open operations, and of its oldest
	reasonsRead      = 100
)

// Rejection is a kind of action whose provider's credentials don't work.
type Rejection struct {
	Kind      string
	Operation driver.OperationID // one that waits for the credentials
}

// openByKind has the IDs of open operations, the newest first.
type openByKind map[string][]driver.OperationID

func (open openByKind) add(b driver.Brief) {
	if b.Status.Open() {
		open[b.Intent.Kind] = append(open[b.Intent.Kind], b.ID)
	}
}

// rejections reads the kinds in turn, so that the limit leaves out a kind only if there are very many.
func (open openByKind) rejections(ctx context.Context, s driver.Store) (found []Rejection, err error) {
	kinds := slices.Sorted(maps.Keys(open))
	left := reasonsRead
	for turn := range 2 * reasonsAtEachEnd {
		for _, kind := range kinds {
			ids := open[kind]
			if left == 0 || turn >= len(ids) || slices.ContainsFunc(found, func(r Rejection) bool { return r.Kind == kind }) {
				continue
			}
			id := ids[turn/2]
			if turn%2 == 0 {
				id = ids[len(ids)-1-turn/2]
			}
			left--
			k, err := s.Find(ctx, id)
			if err != nil {
				return nil, err
			}
			if k.Operation != nil && rules.WaitsForCredentials(*k.Operation) {
				found = append(found, Rejection{Kind: kind, Operation: id})
			}
		}
	}
	return found, nil
}

// FindRejections returns the kinds of all tenants whose credentials don't work. Like Check, it needs no credential.
func FindRejections(ctx context.Context, s driver.Store) ([]Rejection, error) {
	scanner, ok := s.(driver.Scanner)
	if !ok {
		return nil, nil
	}
	briefs, err := scanner.Scan(ctx, driver.Scan{Of: driver.UnsettledOperations, Limit: rowsRead})
	if err != nil {
		return nil, err
	}
	open := openByKind{}
	for _, b := range briefs {
		open.add(b)
	}
	return open.rejections(ctx, s)
}
