package main

import (
	"crypto/sha256"
	"fmt"
)

// commandRequestID returns the request ID that pawl run --ask uses without --grant. The format is frozen: if the ID
// changed, a command that has already run would count as a new request after an upgrade.
func commandRequestID(kind, canonicalDetails string) string {
	return fmt.Sprintf("run-%.6x", sha256.Sum256([]byte(kind+canonicalDetails)))
}
