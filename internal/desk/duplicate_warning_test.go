package desk

import (
	"slices"
	"testing"
	"time"

	"github.com/pawl-go/pawl/driver"
)

func TestShortlistIsBoundedAndChangesNoWarning(t *testing.T) { // [Q13]
	for _, statuses := range [][]driver.Status{
		{driver.Admitted},
		{driver.Admitted, driver.Revoked, driver.Succeeded},
	} {
		const perStatus = 50
		newestFirst := make([]driver.Match, perStatus*len(statuses))
		for i := range newestFirst {
			position := driver.Position{At: time.Unix(int64(1000-i), 0), ID: driver.OperationID{byte(i)}}
			newestFirst[i] = driver.Match{Position: position, Status: statuses[i/perStatus]}
		}
		oldestFirst := slices.Clone(newestFirst)
		slices.Reverse(oldestFirst)

		short := shortlist(oldestFirst)
		if want := len(statuses) * (maxShownDuplicates + 1); len(short) != want {
			t.Errorf("the shortlist has %d rows, want %d", len(short), want)
		}
		for _, self := range newestFirst {
			got, want := chooseShown(short, self.ID), chooseShown(newestFirst, self.ID)
			if !slices.Equal(got, want) || slices.Contains(got, self.ID) {
				t.Errorf("the warning of %v shows %v, want %v", self.ID, got, want)
			}
		}
	}
}
