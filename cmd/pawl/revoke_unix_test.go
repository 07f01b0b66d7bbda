//go:build unix

package main

import (
	"regexp"
	"testing"
)

func TestRevokeNamesTheIDBehindAnOperationID(t *testing.T) {
	t.Parallel()
	dir := newStoreWithRule(t)
	const flags = " --config pawl.yaml --tenant acme"
	wantShell(t, dir, "pawl ask ticket-1 --for ci --kind command.run --details {}"+flags, 9)
	request := wantShell(t, dir, "pawl approvals ticket-1 --json"+flags, 0)
	id := regexp.MustCompile(`"operation_id": ?(".*?")`).FindStringSubmatch(request)[1]
	revoke := "pawl revoke --reason typo " + id
	wantShell(t, dir, revoke+flags, 7, `revoke "ticket-1" instead`)
	wantShell(t, dir, revoke+" --config pawl.yaml", 7, `"ticket-1" instead, in the tenant "acme"`)
}
