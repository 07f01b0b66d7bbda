package service_test

import (
	"errors"
	"fmt"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/service"
)

func TestErrorsMapToStatusesAndExitCodes(t *testing.T) {
	refused := func(reason string) error {
		return &driver.Error{Class: pawl.ErrRefused, Reason: reason, Text: "text", Cause: errors.New("secret")}
	}
	type row struct {
		Status, Exit     int
		Retry, Type, Ops string
	}
	op := pawl.Operation{ID: "op-1", Status: pawl.StatusUnknown}
	waiting := pawl.Operation{ID: "op-1", Status: pawl.StatusNeedsReconciliation}
	for _, c := range []struct {
		op   pawl.Operation
		err  error
		want row
	}{
		{pawl.Operation{}, nil, row{204, 0, "", "", ""}},
		{op, nil, row{200, 0, "", "application/json", "op-1"}},
		{op, pawl.ErrPending, row{202, 9, "1", "application/json", "op-1"}},
		{waiting, pawl.ErrPending, row{202, 9, "60", "application/json", "op-1"}},
		{op, pawl.ErrFailed, row{424, 10, "", "/problems/failed", "op-1"}},
		{pawl.Operation{}, fmt.Errorf("text: %w", pawl.ErrInvalid), row{400, 2, "", "/problems/invalid", ""}},
		{pawl.Operation{}, refused(rules.ReasonGrant), row{403, 3, "", "/problems/refused", ""}},
		{pawl.Operation{}, refused(rules.ReasonUsed), row{409, 3, "", "/problems/refused", ""}},
		{pawl.Operation{}, refused(rules.ReasonRevoked), row{409, 3, "", "/problems/refused", ""}},
		{pawl.Operation{}, refused(rules.ReasonNotResolvable), row{409, 3, "", "/problems/refused", ""}},
		{pawl.Operation{}, pawl.ErrNotFound, row{404, 7, "", "/problems/not-found", ""}},
		{pawl.Operation{}, pawl.ErrExpired, row{410, 11, "", "/problems/expired", ""}},
		{pawl.Operation{}, pawl.ErrKeyReused, row{422, 6, "", "/problems/key-reused", ""}},
		{pawl.Operation{}, driver.ErrNotOwner, row{409, 5, "", "/problems/not-the-owner", ""}},
		{pawl.Operation{}, pawl.ErrNotConfirmed, row{503, 4, "1", "/problems/not-confirmed", ""}},
		{pawl.Operation{}, pawl.ErrUnavailable, row{503, 4, "1", "/problems/unavailable", ""}},
		{pawl.Operation{}, pawl.ErrMisconfigured, row{500, 78, "", "/problems/misconfigured", ""}},
		{pawl.Operation{}, errors.New("secret"), row{500, 1, "", "/problems/internal-error", ""}},
	} {
		w := httptest.NewRecorder()
		service.Answer(w, c.op, c.err)
		r := decode(t, w.Result())
		got := row{
			r.status, driver.ExitCode(c.err), r.header.Get("Retry-After"),
			r.str("type"), r.str("id") + r.str("operation.id"),
		}
		if got.Type == "" {
			got.Type = r.header.Get("Content-Type")
		}
		if diff := cmp.Diff(c.want, got); diff != "" || strings.Contains(r.text, "secret") {
			t.Errorf("%v (-want +got):\n%s%s", c.err, diff, r.text)
		}
	}
}
