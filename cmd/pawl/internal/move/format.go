package move

// The field names in this file are frozen. They are stored in sealed files, and sqlitestore reads MovedTo.

// A seal replaces the JSON in pawl_meta.timings, which every version of Pawl decodes before it uses the file, and again
// whenever it changes.
type seal struct {
	// Former locks out the versions that don't know seals. They expect a time in Before, so each of their calls fails
	// with an error that quotes the message.
	Former []sealMessage

	MovedTo string // the target's location, for messages
	MoveID  string // identifies the target's reservation
	Saved   string // the JSON that the seal replaced, which a resumed move needs
}

type sealMessage struct{ Before string }
