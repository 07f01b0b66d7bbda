package idempotency

import (
	"bytes"
	"encoding/json/jsontext"
	"slices"
	"unicode/utf16"
)

// sortFields sorts the fields of each object as RFC 8785 specifies. text must be valid JSON without white space.
//
// It copies each byte once. jsontext's Canonicalize gives the same order, but copies a value again for each of the up
// to 10,000 objects around it.
func sortFields(text []byte) []byte {
	s := fieldSorter{text: text, objects: map[int64][]fieldSpan{}}
	s.indexValue(jsontext.NewDecoder(bytes.NewBuffer(text), jsontext.AllowDuplicateNames(true))) // already checked
	return s.appendSorted(make([]byte, 0, len(text)), 0, int64(len(text)))
}

type fieldSorter struct {
	text    []byte
	objects map[int64][]fieldSpan // each object's sorted fields, by the offset of its opening brace
}

// A fieldSpan locates one "name":value pair in the text.
type fieldSpan struct {
	name       []uint16
	start, end int64
}

// indexValue reads one value, and adds the objects in it to s.objects. Reads can't fail, because the text is valid.
func (s fieldSorter) indexValue(d *jsontext.Decoder) {
	switch token, _ := d.ReadToken(); token.Kind() {
	case '[':
		for d.PeekKind() != ']' {
			s.indexValue(d)
		}
		_, _ = d.ReadToken()
	case '{':
		brace := d.InputOffset() - 1
		for start := brace + 1; d.PeekKind() != '}'; start = d.InputOffset() + 1 {
			token, _ = d.ReadToken()
			name := utf16.Encode([]rune(token.String()))
			s.indexValue(d)
			s.objects[brace] = append(s.objects[brace], fieldSpan{name, start, d.InputOffset()})
		}
		_, _ = d.ReadToken()
		slices.SortFunc(s.objects[brace], func(a, b fieldSpan) int { return slices.Compare(a.name, b.name) })
	}
}

// appendSorted appends text[start:end] to out, with the fields of its objects in order.
func (s fieldSorter) appendSorted(out []byte, start, end int64) []byte {
	for at := start; at < end; at++ {
		out = append(out, s.text[at])
		if s.text[at] != '{' {
			continue
		}
		for i, field := range s.objects[at] { // none for a brace in a string
			if i > 0 {
				out = append(out, ',')
			}
			out = s.appendSorted(out, field.start, field.end)
			at = max(at, field.end-1)
		}
	}
	return out
}
