package released

import (
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/enginetest"
)

// testConfirmations checks that an import of either version withdraws the provider's confirmation for both, as during
// a rollback, and that the working tree accepts it again.
func (v versions) testConfirmations(t *testing.T) { // [X6]
	const header = "kind,key,principal,details,status,reason\n"
	url, dir := enginetest.SQLite.NewURL(t), t.TempDir()
	pawl := func(binary string, args ...string) {
		output(t, command(t, dir, binary, append(args, "--store", url)...))
	}
	padding := "" // makes each file a new one
	importList := func(binary, rows string) {
		padding += "\n"
		write(t, dir, "list.csv", header+rows+padding)
		_ = command(t, dir, binary, "import", "list.csv", "--store", url).Run() // it exits with 6 for a disagreement
	}
	wantSafe := func(when string, want bool) {
		t.Helper()
		for _, binary := range []string{v.released, v.current} {
			operations := listByKey(t, binary, url)
			held, declined := operations["held"], operations["declined"]
			if len(operations) != 2 || held.NewIDSafe != want || declined.NewIDSafe != want {
				t.Fatalf("%s, %s lists %+v", when, binary, operations)
			}
		}
	}
	pawl(v.current, "migrate", "--create")
	store := enginetest.Open(t, url)
	confirmAll := func() {
		for _, op := range listByKey(t, v.current, url) {
			enginetest.BackdateLastAttempt(t, store, op.ID)
			pawl(v.current, "resolve", op.ID, "failed", "--no-effect", "--by", "olga", "--reason", "case 7")
		}
	}
	importList(v.released, "pay,held,shop,{},unknown,\npay,declined,shop,{},failed,stolen_card\n")
	wantSafe("after the first import", false)
	for _, binary := range []string{v.released, v.current} {
		confirmAll()
		wantSafe("after the confirmation", true)
		importList(binary, "pay,held,shop,{},unknown,\npay,declined,shop,{},unknown,\n")
		wantSafe("after an import by "+binary, false)
	}
}
