package core_test

import (
	"errors"
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// Such a gate would otherwise start, and panic at its first signed grant.
func TestNilPointerIsNotAVerifier(t *testing.T) {
	var verifier *struct{ driver.Verifier }
	_, err := pawl.New(t.Context(), must.Value(memstore.New(nil)), &pawl.Config{Passive: true, Verifier: verifier})
	if !errors.Is(err, pawl.ErrMisconfigured) {
		t.Errorf("got %v, want ErrMisconfigured", err)
	}
}
