// Package canonical validates JSON strictly and converts it to a canonical form.
//
// Pawl hashes JSON to identify an action, so equivalent documents must produce the same bytes, and no two parsers may
// interpret an accepted document differently. The input must therefore be I-JSON (RFC 7493), which forbids duplicate
// field names, lone surrogates, and noncharacters. The output follows RFC 8785. Three additional rules apply:
//
//   - A number must have exactly the same decimal value as its canonical form. 1.0, 1e2, and -0 are accepted, as 1,
//     100, and 0. 9007199254740993, 1e400, and 1e-400 are rejected, because they would silently change. Use strings for
//     money and large integers.
//   - U+0000 is rejected everywhere, including in field names. Other control characters are accepted if they are
//     escaped, as JSON requires.
//   - [MaxDepth] limits the nesting, and the caller limits the size.
//
// Strings aren't Unicode-normalized: é as one code point differs from é as two.
//
// Use [Object] to canonicalize a document, [Validate] to only validate it, and [Decode] to unmarshal it. All three
// share the checks in validate.go, and are safe for concurrent use.
package canonical

import (
	"bytes"
	"encoding/json/jsontext"
)

// MaxDepth is the maximum nesting depth of objects and arrays. The top-level object has depth 1.
const MaxDepth = 64

// For an output limit of n bytes, the input can have up to maxExpansion*n+rawSlack bytes. An escape such as \u0041
// takes six bytes for one byte of output, so escapes alone never make the input too large. rawSlack allows for
// whitespace.
const (
	maxExpansion = 6
	rawSlack     = 4096
)

// Object returns the RFC 8785 form of raw, which must be a single JSON object, optionally surrounded by whitespace.
//
// limit is the maximum size of the result in bytes. Input larger than 6 × limit + 4,096 bytes is rejected without being
// parsed. A limit of zero or less rejects all input.
//
// Object validates and rewrites a private copy of raw, so later changes to raw don't affect the result. Every error is
// an [*Error].
func Object(raw []byte, limit int) ([]byte, error) {
	if isTooLarge(raw, limit) {
		return nil, &Error{Reason: ReasonTooLarge}
	}
	document := jsontext.Value(bytes.Clone(raw))
	if _, err := validateDocument(document); err != nil {
		return nil, err
	}
	if err := document.Canonicalize(); err != nil {
		return nil, convertSyntaxError(document, err) // should be unreachable after validation; fail closed
	}
	if len(document) > limit {
		return nil, &Error{Reason: ReasonTooLarge}
	}
	return document, nil
}

// isTooLarge reports whether raw exceeds the input size allowed for an output limit. It divides instead of multiplying,
// so that a large limit can't overflow.
func isTooLarge(raw []byte, limit int) bool {
	return (len(raw)-rawSlack-1)/maxExpansion >= limit
}
