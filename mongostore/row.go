package mongostore

import (
	"bytes"
	"reflect"
	"time"

	"go.mongodb.org/mongo-driver/v2/bson"

	"github.com/pawl-go/pawl/driver"
)

// row is the document with everything under one ID. The names of its fields are those in Go, in lowercase.
// testdata/format-1.json has an example.
type row struct {
	ID   driver.OperationID `bson:"_id"`
	Seal seal               `bson:",inline"`
	At   time.Time          // of the last decision
	Held bool               `bson:",omitempty"` // see Store.hold

	Operation *driver.Operation `bson:",omitempty"`
	Report    *report           `bson:",omitempty"` // newer than Operation; see takeReport
	Epoch     int64             // in which the operation was admitted, or marked by RaiseEpoch
	Entries   []driver.Entry    `bson:",omitempty"`
	Notices   []notice          `bson:",omitempty"`
	Grant     *driver.Grant     `bson:",omitempty"`
	Request   *driver.Request   `bson:",omitempty"`

	// file computes these for indexes and conditions.
	Status     driver.Status `bson:",omitempty"`
	Reporter   []byte        `bson:",omitempty"`
	Phase      phase
	Since      time.Time
	Stage      driver.Stage `bson:",omitempty"`
	StageUntil time.Time    `bson:",omitempty"`
	NoticeAt   time.Time    `bson:",omitempty"` // when the next of Notices is due
}

// phase says which background work looks for a row. So one index, on Phase and Since, serves recovery, notices, and purge.
type phase int

const (
	phaseAsked   phase = 1 // there is only a request; since AnswerBy
	phaseGranted phase = 2 // there is no operation; since ExpiresAt
	phaseOpen    phase = 3 // since RecoverAt
	phaseWaiting phase = 4 // for a person; since CreatedAt
	phaseSettled phase = 5 // since SettledAt
	phaseNoticed phase = 6 // the same, and the settlement has a notice
)

func unsettled() bson.D { return doc("phase", doc("$in", []phase{phaseOpen, phaseWaiting})) }

// file computes the fields for indexes and conditions. An empty row has no phase.
func (r *row) file() {
	r.Phase, r.Stage, r.StageUntil, r.NoticeAt = 0, 0, time.Time{}, time.Time{}
	if o := r.Operation; o != nil {
		r.Status, r.Reporter = o.Status, reporterOf(o)
	}
	for _, n := range r.Notices {
		if r.NoticeAt.IsZero() || !n.DueAt.IsZero() && n.DueAt.Before(r.NoticeAt) {
			r.NoticeAt = n.DueAt
		}
	}
	switch o := r.Operation; {
	case o == nil && r.Grant != nil:
		r.Phase, r.Since = phaseGranted, r.Grant.ExpiresAt
	case o == nil && r.Request != nil:
		r.Phase, r.Since = phaseAsked, r.Request.AnswerBy
	case o == nil:
	case o.Status.Open():
		r.Phase, r.Since = phaseOpen, o.RecoverAt
	case !o.Status.Settled():
		r.Phase, r.Since = phaseWaiting, o.CreatedAt
	case r.notice(driver.EventSettled) == nil:
		r.Phase, r.Since = phaseSettled, o.SettledAt
	default:
		r.Phase, r.Since = phaseNoticed, o.SettledAt
	}
	if r.Request != nil { // queries compare the time and the epoch
		r.Stage, r.StageUntil = driver.Known{Operation: r.Operation, Grant: r.Grant, Request: r.Request, Epoch: driver.Epoch{Number: r.Request.Epoch}}.Stage()
	}
}

func (r *row) known(v view) driver.Known {
	return driver.Known{Operation: r.Operation, Grant: r.Grant, Request: r.Request, Now: v.now, Epoch: v.Epoch}
}

// apply makes a decision's change, and reports whether there is one.
func (r *row) apply(c driver.Change) bool {
	if c.Write {
		r.Operation, r.Entries = &c.Next, append(r.Entries, c.Entries...)
	}
	return c.Write
}

// registry writes a time as microseconds since 1970, because MongoDB's dates have only milliseconds. The zero time is null.
func registry() *bson.Registry {
	r := bson.NewRegistry()
	r.RegisterTypeEncoder(reflect.TypeFor[time.Time](), bson.ValueEncoderFunc(func(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		if t, _ := reflect.TypeAssert[time.Time](v); !t.IsZero() {
			return w.WriteInt64(t.UnixMicro())
		}
		return w.WriteNull()
	}))
	r.RegisterTypeDecoder(reflect.TypeFor[time.Time](), bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		if r.Type() == bson.TypeNull {
			v.SetZero()
			return r.ReadNull()
		}
		n, err := r.ReadInt64()
		v.Set(reflect.ValueOf(time.UnixMicro(n).UTC()))
		return err
	}))
	r.RegisterTypeEncoder(reflect.TypeFor[driver.OperationID](), bson.ValueEncoderFunc(func(_ bson.EncodeContext, w bson.ValueWriter, v reflect.Value) error {
		id, _ := reflect.TypeAssert[driver.OperationID](v)
		return w.WriteBinaryWithSubtype(id[:], bson.TypeBinaryUUID)
	}))
	r.RegisterTypeDecoder(reflect.TypeFor[driver.OperationID](), bson.ValueDecoderFunc(func(_ bson.DecodeContext, r bson.ValueReader, v reflect.Value) error {
		id, _, err := r.ReadBinary()
		copy(v.Bytes(), id)
		return err
	}))
	r.RegisterTypeDecoder(reflect.TypeFor[row](), bson.ValueDecoderFunc(decodeRow))
	return r
}

func decodeRow(c bson.DecodeContext, from bson.ValueReader, v reflect.Value) error {
	type plain row // without this decoder
	fields, err := c.LookupDecoder(reflect.TypeFor[plain]())
	if err != nil {
		return err
	}
	r, _ := reflect.TypeAssert[*row](v.Addr())
	defer r.takeReport()
	return fields.DecodeValue(c, from, reflect.ValueOf((*plain)(r)).Elem())
}

// encoder keeps its buffers for the next document.
type encoder struct {
	*bson.Encoder
	written bytes.Buffer
}

func (s *Store) encode(v any) (bson.Raw, error) {
	e, ok := s.encoders.Get().(*encoder)
	if !ok {
		e = &encoder{}
		e.Encoder = bson.NewEncoder(bson.NewDocumentWriter(&e.written))
		e.SetRegistry(s.registry)
	}
	if err := e.Encode(v); err != nil {
		return nil, err
	}
	defer s.encoders.Put(e)
	return bytes.Clone(e.written.Next(e.written.Len())), nil
}

func (s *Store) decode(raw bson.Raw, to any) error {
	return bson.RawValue{Type: bson.TypeEmbeddedDocument, Value: raw}.UnmarshalWithRegistry(s.registry, to)
}
