package sdk

import (
	"context"
	"encoding/json"
	"strings"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
)

// kindVariable has the kind of the intent types below. A type determines its kind, so each process has only one.
const kindVariable = "PAWL_TEST_KIND"

type ofProcessKind struct{}

func (ofProcessKind) Kind() string { return needtest.Getenv(kindVariable) }

// The versions of an intent in deploy_test.go.
type (
	originalIntent struct {
		ofProcessKind `json:"-"`
		Order         string `json:"order"`
		Amount        string `json:"amount"`
	}
	intentWithNote struct {
		originalIntent
		Note string `json:"note,omitempty"`
	}
	intentWithTotal struct {
		ofProcessKind `json:"-"`
		Order         string `json:"order"`
		Total         string `json:"total"`
	}
	intentWithoutAmount struct {
		ofProcessKind `json:"-"`
		Order         string `json:"order"`
	}
)

func typedHandlerFor(h goHandler, fields []string) pawl.Handler {
	return map[string]pawl.Handler{
		"order amount":       pawl.Handle(typedHandler[originalIntent]{goFinder{h}}),
		"order amount note?": pawl.Handle(typedHandler[intentWithNote]{goFinder{h}}),
		"order total":        pawl.Handle(typedHandler[intentWithTotal]{goFinder{h}}),
		"order":              pawl.Handle(typedHandler[intentWithoutAmount]{goFinder{h}}),
	}[strings.Join(fields, " ")]
}

// typedHandler passes on what its intent type holds.
type typedHandler[I pawl.Intent] struct{ untyped goFinder }

func untypedCall[I pawl.Intent](call pawl.Call[I]) pawl.Call[pawl.Intent] {
	return pawl.Call[pawl.Intent]{OperationID: call.OperationID, Caller: call.Caller, Intent: call.Intent}
}

func (h typedHandler[I]) Perform(ctx context.Context, call pawl.Call[I]) (pawl.Outcome, error) {
	return h.untyped.Perform(ctx, untypedCall(call))
}

func (h typedHandler[I]) Find(ctx context.Context, call pawl.Call[I]) (found I, _ pawl.Outcome, _ error) {
	record, outcome, err := h.untyped.Find(ctx, untypedCall(call))
	if record != nil && err == nil {
		err = json.Unmarshal(must.Value(json.Marshal(record)), &found)
	}
	return found, outcome, err
}
