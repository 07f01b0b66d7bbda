package canonical

import (
	"encoding/json/jsontext"
	"errors"
	"io"
	"reflect"
	"strconv"
	"unicode/utf16"
	"unicode/utf8"
)

// Reason identifies why a document was rejected. The values must not change, because they appear in API responses and
// in testdata/vectors.json.
type Reason string

// The reasons for rejecting a document.
const (
	ReasonTooLarge     Reason = "too-large"        // exceeds the size limit
	ReasonSyntax       Reason = "syntax"           // not JSON (RFC 8259), or truncated
	ReasonTrailing     Reason = "trailing-data"    // something other than white space after the object
	ReasonNotObject    Reason = "not-an-object"    // the top-level value isn't an object
	ReasonTooDeep      Reason = "too-deep"         // nested deeper than MaxDepth
	ReasonDuplicate    Reason = "duplicate-member" // a name twice in one object, compared after unescaping
	ReasonNumber       Reason = "number-not-exact" // canonicalization would change the decimal value
	ReasonUTF8         Reason = "invalid-utf8"     // invalid UTF-8
	ReasonSurrogate    Reason = "lone-surrogate"   // an unpaired surrogate escape, such as \ud800
	ReasonNoncharacter Reason = "noncharacter"     // such as U+FFFE or U+FDD0 (RFC 7493, section 2.1)
	ReasonNUL          Reason = "nul-character"    // U+0000, escaped or not
	ReasonUnknownField Reason = "unknown-member"   // Decode only: unknown field (names are case-sensitive)
	ReasonWrongType    Reason = "wrong-type"       // Decode only: the value, or null, doesn't fit the field's type
)

// maxPointerLength limits Error.Pointer, in bytes, because the sender controls the field names.
const maxPointerLength = 256

// Error describes why a document was rejected. It contains no values from the document. Its message contains no field
// names either, so the message is safe to log.
type Error struct {
	Reason Reason

	// Offset is the byte offset in the input at or after which the problem was found. It is 0 for ReasonTooLarge.
	Offset int

	// Pointer is the JSON Pointer (RFC 6901) of the invalid field. It points to the nearest enclosing object or array
	// instead if the field's name is itself invalid, or if the pointer would exceed 256 bytes.
	//
	// Pointer contains the sender's field names. You can show it to the sender, but don't log it.
	Pointer string

	target reflect.Type // Decode only: the type that rejected the value or the field; can be nil
}

// Error returns the reason and the offset. It includes nothing from the document.
func (e *Error) Error() string {
	return "canonical: " + string(e.Reason) + " at byte " + strconv.Itoa(e.Offset)
}

// newError returns an Error. If pointer is too long, it uses the nearest ancestor that fits.
func newError(reason Reason, offset int, pointer jsontext.Pointer) *Error {
	for len(pointer) > maxPointerLength {
		pointer = pointer.Parent()
	}
	return &Error{Reason: reason, Offset: offset, Pointer: string(pointer)}
}

// convertSyntaxError converts a parse error from the JSON library to an [*Error]. It doesn't wrap err, because err's
// message quotes the document.
func convertSyntaxError(raw []byte, err error) *Error {
	var syntactic *jsontext.SyntacticError
	if !errors.As(err, &syntactic) { // io.EOF: there was no value at all
		return newError(ReasonSyntax, len(raw), "")
	}
	offset := min(max(int(syntactic.ByteOffset), 0), len(raw))
	reason := ReasonSyntax
	switch {
	case errors.Is(err, jsontext.ErrDuplicateName):
		reason = ReasonDuplicate
	case !errors.Is(err, io.ErrUnexpectedEOF):
		reason = classifySyntaxError(raw[offset:])
	}
	return newError(reason, offset, syntactic.JSONPointer)
}

// classifySyntaxError distinguishes problems that the library reports with the same error type. It inspects rest, the
// input from where parsing stopped, so that it doesn't depend on the wording of the library's messages.
func classifySyntaxError(rest []byte) Reason {
	if len(rest) == 0 {
		return ReasonSyntax
	}
	if rest[0] == 0 {
		return ReasonNUL
	}
	if r, size := utf8.DecodeRune(rest); r == utf8.RuneError && size == 1 {
		return ReasonUTF8
	}
	if len(rest) >= 6 && rest[0] == '\\' && rest[1] == 'u' {
		unit, err := strconv.ParseUint(string(rest[2:6]), 16, 16)
		if err == nil && utf16.IsSurrogate(rune(unit)) {
			return ReasonSurrogate
		}
	}
	return ReasonSyntax
}
