package mongostore

import (
	"context"
	"encoding/binary"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/wait"
)

// report is what Report adds to a document. Changing the operation's own fields would cost MongoDB a fifth more.
type report struct {
	Result []byte
	Reason string
}

// ownership names one owner of an operation.
func ownership(fence uint64, since time.Time) []byte {
	return binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(nil, fence), uint64(since.UnixMicro()))
}

// reporterOf returns the owner whose outcome Report may write, or nil.
func reporterOf(o *driver.Operation) []byte {
	if o.Status != driver.Admitted || o.Standing > 1 { // [M3]
		return nil
	}
	return ownership(o.Fence, o.OwnedSince)
}

// Report implements driver.Reporter.
func (s *Store) Report(ctx context.Context, r driver.Report) (bool, error) {
	return callOne(wait.WithPriority(ctx), s, driver.ErrUnavailable, func(ctx context.Context) (bool, error) {
		_, ok, err := s.report(ctx, r)
		return ok, err
	})
}

// report has its condition in a pipeline, because MongoDB needs no query plan for a filter with only the ID.
func (s *Store) report(ctx context.Context, r driver.Report) (at time.Time, ok bool, _ error) {
	v, err := s.viewFor(ctx, &row{At: r.OwnedSince})
	if err != nil {
		return at, false, err
	}
	next, since := phaseSettled, v.now
	if !r.Status.Settled() {
		next, since = phaseOpen, v.now.Add(r.Pause)
	}
	v.from = v.from.Add(-oldestReading) // $$CLUSTER_TIME can have stood still since the reading
	seal := s.sealFor(ctx, v)
	fields := doc("$literal", doc( // otherwise, text that begins with $ would be code
		"report", report{r.Result, r.Reason}, "status", r.Status, "reporter", nil, "at", v.now, "phase", next, "since", since,
		"held", false, "version", seal.Version, "from", seal.From, "until", seal.Until))
	ok, err = s.write(ctx, doc("update", 0, "filter", doc("_id", r.ID), "updateMods", bson.A{doc("$replaceWith", doc("$cond", doc(
		"if", doc("$eq", bson.A{"$reporter", ownership(r.Fence, r.OwnedSince)}), // [O1]
		"then", doc("$mergeObjects", bson.A{"$$ROOT", fields, doc("stamp", "$$CLUSTER_TIME")}),
		"else", "$$ROOT")))}))
	return v.now, ok, err
}

// takeReport moves a report into the operation. The registry calls it for each row that it reads.
func (r *row) takeReport() {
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
