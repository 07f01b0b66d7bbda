package display

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"

	"github.com/pawl-go/pawl/internal/text/readable"
)

// A detailText is a string or a list of strings in an action's details.
type detailText struct {
	text    string        // for a list, its command line
	list    readable.List // nil for a string
	pointer func() jsontext.Pointer
}

// labeled returns shown, and marks it as a list if t is one. Angle brackets aren't valid JSON, and a command line has
// them only in quotes, so a requester can't forge the mark.
func (t detailText) labeled(shown string) string {
	if t.list == nil {
		return shown
	}
	return "<" + t.list.Label() + ": " + shown + ">"
}

// replaceTexts replaces each string and list of strings in details with the result of replace, unless that is empty.
func replaceTexts(details []byte, replace func(detailText) string) (replaced []byte) {
	copied := 0
	d := jsontext.NewDecoder(bytes.NewReader(details))
	for {
		rest := bytes.TrimLeft(details[d.InputOffset():], ",: \t\r\n")
		t := detailText{list: readable.ParseList(rest), pointer: d.StackPointer}
		isText, err := t.read(d)
		if err != nil { // usually EOF; any remainder is copied unchanged
			return append(replaced, details[copied:]...)
		}
		if !isText {
			continue
		}
		if replacement := replace(t); replacement != "" {
			replaced = append(replaced, details[copied:len(details)-len(rest)]...)
			replaced = append(replaced, replacement...)
			copied = int(d.InputOffset())
		}
	}
}

// read consumes t.list, or else one token, and sets t.text. It returns false for field names and for other JSON types.
func (t *detailText) read(d *jsontext.Decoder) (isText bool, _ error) {
	if t.list != nil {
		t.text = escapeMarkers(t.list.String())
		return true, d.SkipValue()
	}
	token, err := d.ReadToken()
	if err != nil || token.Kind() != '"' {
		return false, err
	}
	t.text = token.String()
	container, items := d.StackIndex(d.StackDepth())
	return container != '{' || items%2 == 0, nil
}

// summarizeDetails returns the details for a list of requests, with only the beginning of each multiline text.
func summarizeDetails(details []byte) string {
	summary := replaceTexts(details, func(t detailText) string {
		switch beginning, lines := readable.FirstLine(t.text); {
		case lines > 1:
			return t.labeled(fmt.Sprintf("%q (%d lines)", beginning, lines))
		case t.list != nil:
			return t.labeled(t.text)
		}
		return ""
	})
	return truncateChars(string(summary), maxExcerptChars)
}
