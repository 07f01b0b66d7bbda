package idempotency

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/json/jsontext"
	"hash"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/canonical"
)

// A fingerprint distinguishes a retry from a different request that reuses the key. Stored intents depend on the
// results of the functions in this file, so those results must never change. See format.go.

// Canonical is a [Hooks.Fingerprint] for clients that re-encode the body for each retry, as browsers do with uploads.
// The Content-Type selects how it compares bodies:
//   - Multipart bodies match if their parts have the same headers and bytes, in the same order. The boundary is
//     ignored.
//   - JSON bodies (application/json and *+json) of up to 1 MiB match if they differ only in white space, field order,
//     or the encoding of strings and numbers. The encoding of numbers does matter if one doesn't fit in a float64, or
//     the JSON is otherwise unusual.
//   - All other bodies, including malformed ones, are compared byte by byte.
//
// Canonical reads r.Body, and returns an error only if reading fails.
func Canonical(r *http.Request) ([]byte, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return exactFingerprint(r)
	}
	rawHash := sha256.New()
	body := &errorTrackingReader{from: io.TeeReader(r.Body, rawHash)}
	var sum []byte
	mediaType, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // if invalid, hash the raw bytes
	switch {
	case strings.HasPrefix(mediaType, "multipart/"):
		sum = hashMultipart(mediaType, multipart.NewReader(body, parameters["boundary"]))
	case mediaType == "application/json" || strings.HasSuffix(mediaType, "+json"):
		sum = hashJSON(body)
	}
	if sum == nil {
		_, _ = io.Copy(io.Discard, body) // a read error is saved in body.err
		sum = rawHash.Sum(nil)
	}
	return sum, body.err
}

// An errorTrackingReader saves a read error, so that Canonical can distinguish it from a parse error.
type errorTrackingReader struct {
	from io.Reader
	err  error
}

func (c *errorTrackingReader) Read(b []byte) (int, error) {
	n, err := c.from.Read(b)
	if err != nil && err != io.EOF {
		c.err = err
	}
	return n, err
}

// exactFingerprint is the default fingerprint: the SHA-256 of the body. If outer middleware has consumed the body and
// left a parsed form, it hashes the form instead.
func exactFingerprint(r *http.Request) ([]byte, error) {
	if r.Body != nil && r.Body != http.NoBody {
		return hashBytes(r.Body)
	}
	if hasForm(r) {
		return hashForm(r)
	}
	empty := sha256.Sum256(nil)
	return empty[:], nil
}

func hashBytes(r io.Reader) ([]byte, error) {
	h := sha256.New()
	_, err := io.Copy(h, r)
	return h.Sum(nil), err
}

// maxJSONSize limits the JSON bodies that are canonicalized, which takes several times the body's size in memory.
const maxJSONSize = 1 << 20

// hashJSON hashes the canonical form of a JSON body. It returns nil if the body is too large, isn't one valid JSON
// value, or is ambiguous, as with duplicate field names.
func hashJSON(body io.Reader) []byte {
	text, err := io.ReadAll(io.LimitReader(body, maxJSONSize+1))
	if err != nil || len(text) > maxJSONSize {
		return nil
	}
	value := jsontext.Value(text)
	if value.Format() != nil { // removes white space, and normalizes strings
		return nil
	}
	// Normalize numbers only if all of them are exact as a float64. Otherwise, two large IDs could round to the same
	// value. The wrapper is needed because canonical.Object accepts only objects.
	object := slices.Concat([]byte(`{"":`), sortFields(value), []byte(`}`))
	if normalized, err := canonical.Object(object, 8*maxJSONSize); err == nil {
		object = normalized
	}
	sum := sha256.Sum256(object)
	return append([]byte("json "), sum[:]...)
}

// hashMultipart hashes each part's headers and content. It returns nil if the body is malformed.
func hashMultipart(mediaType string, parts *multipart.Reader) []byte {
	d := digest{sha256.New()}
	d.addString(mediaType)
	content, buffer := sha256.New(), make([]byte, 4<<10)
	for {
		part, err := parts.NextRawPart()
		if err == io.EOF { // not errors.Is: the error for a truncated body wraps io.EOF
			return d.Sum([]byte("parts "))
		}
		if err != nil {
			return nil
		}
		content.Reset()
		if _, err := io.CopyBuffer(content, part, buffer); err != nil {
			return nil
		}
		d.addFields(part.Header)
		d.addString(string(content.Sum(nil)))
	}
}

// hasForm reports whether outer middleware has parsed values or files from the body.
func hasForm(r *http.Request) bool {
	form := r.MultipartForm
	return len(r.PostForm) > 0 || form != nil && len(form.Value)+len(form.File) > 0
}

// hashForm hashes the values and files of a parsed form, which is all that a handler can still read of the body.
func hashForm(r *http.Request) ([]byte, error) {
	d := digest{sha256.New()}
	d.addFields(r.PostForm)
	if form := r.MultipartForm; form != nil {
		d.addFields(form.Value)
		for _, name := range slices.Sorted(maps.Keys(form.File)) {
			for _, header := range form.File[name] {
				sum, err := hashFile(header)
				if err != nil {
					return nil, err
				}
				d.addString(name)
				d.addString(header.Filename)
				d.addFields(header.Header)
				d.addString(string(sum))
			}
		}
	}
	return d.Sum([]byte("form ")), nil
}

func hashFile(header *multipart.FileHeader) ([]byte, error) {
	file, err := header.Open()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return hashBytes(file)
}

// A digest prefixes each string and list with its length, so that different inputs never hash the same bytes.
type digest struct{ hash.Hash }

func (d digest) addLength(n int) {
	d.Write(binary.BigEndian.AppendUint64(nil, uint64(n)))
}

func (d digest) addString(s string) {
	d.addLength(len(s))
	d.Write([]byte(s))
}

func (d digest) addFields(fields map[string][]string) {
	d.addLength(len(fields))
	for _, name := range slices.Sorted(maps.Keys(fields)) {
		d.addString(name)
		d.addLength(len(fields[name]))
		for _, value := range fields[name] {
			d.addString(value)
		}
	}
}
