package importer_test

import (
	"testing"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestImportedKeysHoldTheirNames(t *testing.T) { // [A19]
	for name, newBackup := range map[string]func(*testing.T) backup{"sqlite": sqliteBackup, "mongodb": mongoBackup} {
		t.Run(name, func(t *testing.T) {
			b := newBackup(t)
			must.Succeed(t, enginetest.Open(t, b.original).Close())
			b.take()
			original, restored := enginetest.Open(t, b.original), enginetest.Open(t, b.restored)
			execute(t, original, "whole", pawl.Succeeded("paid"))
			erased := execute(t, original, "erased", pawl.Succeeded("paid"))
			must.Succeed(t, admin.Erase(t.Context(), original, erased.ID))
			importFile(t, restored, exportOf(t, original), "pay")
			importFile(t, restored, "kind,key,principal,status\npay,listed,alice,succeeded\n")

			gate := newGate(t, restored, returning(pawl.Succeeded("paid again")))
			for _, key := range []string{"whole", "erased", "listed"} {
				request := requestWithKey(key)
				request.Caller = bob
				if _, err := gate.Execute(t.Context(), request); driver.ReasonOf(err) != "used_by_other" {
					t.Errorf("another caller sends the key %s, and gets %v", key, err)
				}
			}
		})
	}
}
