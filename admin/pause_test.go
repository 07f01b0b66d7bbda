package admin_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

func TestPauseAndResumeRejectWhatTheyCannotApply(t *testing.T) {
	ctx, store := t.Context(), must.Value(memstore.New(nil))
	want := func(what string, err, class error) {
		t.Helper()
		if !errors.Is(err, class) {
			t.Errorf("%s: got %v, want %v", what, err, class)
		}
	}
	want("an invalid kind", admin.Pause(ctx, store, "paused refund", "why"), driver.ErrInvalid)
	want("no reason", admin.Pause(ctx, store, "refund", ""), driver.ErrInvalid)
	want("a long reason", admin.Pause(ctx, store, "refund", strings.Repeat("x", 1025)), driver.ErrInvalid)
	want("a resume without a pause", admin.Resume(ctx, store, "refund"), driver.ErrNotFound)

	for i := range rules.MaxPausedKinds {
		must.Succeed(t, admin.Pause(ctx, store, fmt.Sprint("kind", i), "why"))
	}
	want("one kind too many", admin.Pause(ctx, store, "refund", "why"), driver.ErrInvalid)
	want("a paused kind at the limit", admin.Pause(ctx, store, "kind0", "why"), nil)
}
