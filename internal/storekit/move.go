package storekit

import (
	"errors"
	"math"
)

// ReservedVersion is the format of a PostgreSQL store whose rows haven't arrived yet. No version of Pawl
// supports it, so no instance can use the store, or create an empty one in its place [A15].
const ReservedVersion = math.MaxInt32

// MoveUnfinished is the problem that a store with [ReservedVersion] reports.
const MoveUnfinished = "a move from SQLite to this schema hasn't finished; " +
	"wait for pawl migrate --from, or if it was interrupted, run it again"

// ErrSealed is the cause of the errors of a SQLite store that has moved.
var ErrSealed = errors.New("the file is sealed")

// StoreMovedMessage returns the message for a user of a sealed SQLite file.
func StoreMovedMessage(destination string) string {
	return "this store has moved to " + destination + "; use that store, and keep this file while anything points to it"
}
