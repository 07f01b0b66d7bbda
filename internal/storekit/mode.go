package storekit

// A Mode says what a store may do while it opens.
//
// Applications choose only the Purpose, by the function that they call. The pawl command sets the other fields, with
// [WithMode].
type Mode struct {
	Purpose Purpose

	// NoMigration makes Open fail instead of migrating the store, and makes Inspect report the missing migration as a
	// problem. The previous release may still be using that store.
	NoMigration bool

	// ForRepair accepts a store that has stopped because it lost writes. That store then answers as usual, although it
	// lacks actions, so use it only for the repair.
	ForRepair bool

	// ByOperator means that the option KeysPerCaller is an operator's flag, and so can declare an undone kind again.
	ByOperator bool

	// UndoKeysPerCaller has the kinds that the store removes from its declaration of keys per caller.
	UndoKeysPerCaller []string

	// Scan is what Inspect also fills in, if it can read the operations.
	Scan KeyScan
}

// A Purpose names the exported function that opens a store.
type Purpose uint8

// The values of [Purpose].
const (
	ToInspect Purpose = iota // changes nothing
	ToOpen                   // can migrate the store, and adopt shared settings
	ToMigrate                // also builds missing indexes, and accepts a store of any size
	ToCreate                 // creates the store, which must not exist
)

// A ModeHook holds a [Mode] in a store's Options. They embed it under an unexported alias, so that applications can't
// set it.
type ModeHook struct{ mode Mode }

func (h *ModeHook) setMode(mode Mode) { h.mode = mode }

// WithMode sets the mode in a store's options, and returns them. The store replaces the mode's Purpose.
func WithMode[Options interface{ setMode(Mode) }](options Options, mode Mode) Options {
	options.setMode(mode)
	return options
}

// ModeOf returns the mode in h, with this purpose.
func ModeOf(h ModeHook, purpose Purpose) Mode {
	h.mode.Purpose = purpose
	return h.mode
}
