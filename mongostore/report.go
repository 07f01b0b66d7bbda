package mongostore

import (
	"context"
	"encoding/binary"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// A report is an outcome that Report has added to a row, and that readers merge into the operation. Updating the
// operation's own fields instead would cost MongoDB 20% more.
type report struct {
	Result []byte
	Reason string
}

// ownerToken identifies one owner of an operation, as a single value that an update can compare.
func ownerToken(fence uint64, since time.Time) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, fence), uint64(since.UnixMicro()))
}

// reporterOf returns the token of the owner whose outcome Report can save, or nil if Report doesn't apply.
func reporterOf(o *driver.Operation) []byte {
	if o.Status != driver.Admitted || o.Permits > 1 { // [M3]
		return nil
	}
	return ownerToken(o.Fence, o.OwnedSince)
}

// Report implements [driver.Reporter]. It saves an outcome with one conditional update. It returns false if the
// operation's owner or status has changed, or if another provider call may have been sent.
func (s *Store) Report(ctx context.Context, r driver.Report) (bool, error) {
	return callSingleWrite(wait.WithPriority(ctx), s, driver.ErrUnavailable, func(ctx context.Context) (bool, error) {
		_, ok, err := s.report(ctx, r)
		return ok, err
	})
}

// report implements Report, and also returns the outcome's time. The condition is in the update pipeline instead
// of the filter, because a filter on only the ID needs no query planning.
func (s *Store) report(ctx context.Context, r driver.Report) (at time.Time, ok bool, _ error) {
	v, err := s.viewFor(ctx, &row{At: r.OwnedSince})
	if err != nil {
		return at, false, err
	}
	next, since := phaseSettled, v.now
	if !r.Status.Settled() {
		next, since = phaseOpen, v.now.Add(r.Pause)
	}
	v.validFrom = v.validFrom.Add(-maxSnapshotAge) // $$CLUSTER_TIME may not have advanced since the snapshot
	seal := s.sealFor(ctx, v)
	fields := doc("$literal", doc( // without $literal, text that starts with $ would be evaluated
		"report", report{r.Result, r.Reason}, "status", r.Status, "reporter", nil,
		"at", v.now, "phase", next, "since", since,
		"held", false, "version", seal.Version, "from", seal.From, "until", seal.Until))
	ok, err = s.write(ctx, doc("update", 0, "filter", doc("_id", r.ID),
		"updateMods", bson.A{doc("$replaceWith", doc("$cond", doc(
			"if", doc("$eq", bson.A{"$reporter", ownerToken(r.Fence, r.OwnedSince)}), // [O1]
			"then", doc("$mergeObjects", bson.A{"$$ROOT", fields, doc("stamp", "$$CLUSTER_TIME")}),
			"else", "$$ROOT")))}))
	return v.now, ok, err
}

// mergeReport applies the row's report, if it has one, to its operation. decodeRow calls it for every row.
func (r *row) mergeReport() {
	o := r.Operation
	if r.Report == nil || o == nil {
		return
	}
	o.Status, o.Result, o.Reason = r.Status, r.Report.Result, r.Report.Reason
	if r.At.Before(o.LeaseUntil) {
		o.LeaseUntil = r.At
	}
	if o.Status.Settled() {
		o.Fence, o.SettledAt, o.RecoverAt = o.Fence+1, r.At, time.Time{} // [M2]
	} else {
		o.Permitted, o.RecoverAt = 0, r.Since
	}
	r.Report = nil
}
