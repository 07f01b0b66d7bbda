package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

func TestGrantRunsOnceAcrossInstancesAndRestarts(t *testing.T) {
	const want = `waiting until the new store accepts signed grants
billing: credit "250.00" to "A-1187"
A executes ticket-42: succeeded, cr_8812
B gets a replay of ticket-42: nothing ran, and the recorded result is cr_8812
B gets ticket-42 from another user: rejected (the grant is for another caller)
A revokes ticket-43
B executes ticket-43: rejected (the grant was revoked; nothing ran under it, and nothing will)
A and B stop, and A restarts
A gets a replay of ticket-42: nothing ran, and the recorded result is cr_8812
A reads the status of ticket-42: succeeded, cr_8812
A reads the status of ticket-43: rejected (the grant was revoked; nothing ran under it, and nothing will)
`
	output := must(os.Create(filepath.Join(t.TempDir(), "output")))
	defer func(original *os.File) { os.Stdout = original }(os.Stdout)
	os.Stdout = output
	synctest.Test(t, func(*testing.T) { main() })
	check(output.Close())

	got := pagetest.Read(t, output.Name())
	if got != want {
		t.Errorf("the program prints\n%s\nwant\n%s", got, want)
	}
	if calls := strings.Count(got, "billing:"); calls != 1 {
		t.Errorf("billing got %d calls, want 1", calls)
	}
}
