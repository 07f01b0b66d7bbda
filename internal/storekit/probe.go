package storekit

import (
	"crypto/rand"

	"github.com/pawl-go/pawl/driver"
)

// ProbeOperation returns an operation that a store's Check admits and undoes in one transaction. Only a real insert
// needs everything that actions need, such as disk space. Its kind is empty, so no approval rule applies to it.
func ProbeOperation(storeID [16]byte) driver.NewOperation {
	n := driver.NewOperation{StoreID: storeID, Use: driver.Use{Name: "health check"}, Terms: driver.TermsNone}
	_, _ = rand.Read(n.ID[:]) // never fails
	return n
}
