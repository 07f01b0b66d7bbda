package main

import (
	"crypto/sha256"
	"fmt"
)

// commandRequestID returns the ID under which pawl run --ask asks without --grant. The format is frozen: with another
// ID, a command that has run would be a new request after an upgrade.
func commandRequestID(kind, canonicalDetails string) string {
	return fmt.Sprintf("run-%.6x", sha256.Sum256([]byte(kind+canonicalDetails)))
}
