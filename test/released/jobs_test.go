package released

import (
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/internal/testkit/releasedtest"
)

// The Makefile finds the releases in Go source. If it missed one, the workflows would pass without testing it.
func TestEachReleaseHasAJob(t *testing.T) {
	needtest.SecondTier(t, needtest.OlderVersions)
	needtest.Programs(t, "make")
	jobs := strings.Fields(output(t, command(t, releasedtest.Root(t), "make", "--silent", "released-jobs")))
	for _, release := range releasedtest.Releases() {
		if !slices.Contains(jobs, "released-"+release.String()) {
			t.Errorf("none of the jobs %v tests %s", jobs, release)
		}
	}
}
