package mongostore

import (
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// testPauseReachesEveryInstance has the real wait, which the store suite replaces.
func testPauseReachesEveryInstance(t *testing.T, uri string) { // [H1]
	operator, _ := openFaulty(t, uri, Options{})
	instance, _ := openFaulty(t, uri, Options{})
	kind := admit(t, instance, keyedOp(instance, "before the pause")).Intent.Kind
	must.Succeed(t, operator.Pause(t.Context(), kind, "incident 42"))
	equal(t, "the permits during the pause", admit(t, instance, keyedOp(instance, "held")).Permits, 0)
	equal(t, "whether the kind was paused", must.Value(operator.Resume(t.Context(), kind)), true)
	equal(t, "the permits after the resume", admit(t, instance, keyedOp(instance, "resumed")).Permits, 1)
}
