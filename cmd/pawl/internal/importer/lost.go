package importer

import (
	"context"
	"encoding/csv"
	"encoding/hex"
	"io"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
)

// listLost returns the saved IDs that keep a store stopped. w can be nil.
func listLost(ctx context.Context, w *storekit.ImportWriter) ([]storekit.LostOperation, error) {
	if w == nil || w.Lost == nil {
		return nil, nil
	}
	return w.Lost(ctx)
}

// WriteLost writes the IDs that a stopped store has saved, and that no import has listed since, as a file for [Run]. It
// returns their number. For a store that isn't stopped, the file has only its header.
func WriteLost(ctx context.Context, out io.Writer, s driver.Store) (int, error) {
	lost, err := listLost(ctx, storekit.ImportWriterOf(s))
	if err != nil {
		return 0, err
	}
	lines := [][]string{{"kind", "status", "id", "claim"}}
	for _, op := range lost {
		lines = append(lines, []string{op.Kind, driver.Unknown.String(), op.ID.String(), op.Claim})
	}
	return len(lost), csv.NewWriter(out).WriteAll(lines)
}

// markLost marks the rows whose IDs keep the store stopped. It adds their saved claims, because a provider's records
// often have only the ID, and another caller could then use the key again.
func (f *file) markLost(ctx context.Context, w *storekit.ImportWriter) error {
	lost, err := listLost(ctx, w)
	if err != nil {
		return err
	}
	for _, op := range lost {
		r := f.byID[op.ID]
		if r == nil {
			continue
		}
		r.IsLost = true
		if r.Claim == nil && op.Claim != "" {
			if r.Claim, err = hex.DecodeString(op.Claim); err != nil {
				return err
			}
		}
	}
	return nil
}
