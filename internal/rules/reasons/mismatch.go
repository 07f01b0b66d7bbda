package reasons

import "strings"

// A Mismatch is the reason of the log entry for an observation whose caller or intent differs from the operation's. It
// is stored as one or both of these lines:
//
//	another caller: <Caller>
//	another intent: <Kind> <Fields>
type Mismatch struct {
	Caller      string // the differing values of the caller, on one line; empty if it is the same
	OtherIntent bool
	Kind        string // as reported; empty if the intents can't be compared
	Fields      string // the differing details as JSON, which the store can have truncated
}

// ParseMismatch decodes a log entry's reason. It returns the zero Mismatch for any other entry.
func ParseMismatch(stored string) (m Mismatch) {
	if rest, found := strings.CutPrefix(stored, anotherCaller); found {
		m.Caller, stored, _ = strings.Cut(rest, "\n")
	}
	m.OtherIntent = stored == anotherIntent
	if rest, found := strings.CutPrefix(stored, anotherIntent+": "); found {
		m.OtherIntent = true
		m.Kind, m.Fields, _ = strings.Cut(rest, " ")
	}
	return m
}

// Encode returns m's stored form. It doesn't limit the size.
func (m Mismatch) Encode() string { return strings.Join(m.lines(), "\n") }

// Summary describes m on one line, without the differing details.
func (m Mismatch) Summary() string {
	m.Kind = ""
	return strings.Join(m.lines(), "; ")
}

func (m Mismatch) lines() (lines []string) {
	if m.Caller != "" {
		lines = append(lines, anotherCaller+m.Caller)
	}
	switch {
	case m.Kind != "":
		lines = append(lines, anotherIntent+": "+m.Kind+" "+m.Fields)
	case m.OtherIntent:
		lines = append(lines, anotherIntent)
	}
	return lines
}
