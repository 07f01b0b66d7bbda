package idempotency

import (
	"crypto/sha256"
	"encoding/binary"
	"hash"
	"io"
	"maps"
	"mime"
	"mime/multipart"
	"net/http"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/canonical"
)

// The results of the functions in this file are part of stored intents, so they are frozen like format.go.

// Canonical is an [Hooks.Fingerprint] for clients that encode the body again for each retry, as browsers do with uploads.
//
// Two multipart bodies are the same if their parts have the same headers and bytes, in the same order. The boundary doesn't count.
// Two JSON bodies of up to 1 MiB are the same if they differ only in white space, the order of fields, or the spelling of strings and
// numbers. The Content-Type says which rule applies. All other bodies, including malformed ones, are compared byte by byte.
//
// Canonical reads r.Body, and fails only if that fails.
func Canonical(r *http.Request) ([]byte, error) {
	if r.Body == nil || r.Body == http.NoBody {
		return exact(r)
	}
	all := sha256.New()
	body := &checkedReader{from: io.TeeReader(r.Body, all)}
	var sum []byte
	mediaType, parameters, _ := mime.ParseMediaType(r.Header.Get("Content-Type")) // after an error, the bytes count
	switch {
	case strings.HasPrefix(mediaType, "multipart/"):
		sum = sumOfParts(mediaType, multipart.NewReader(body, parameters["boundary"]))
	case mediaType == "application/json" || strings.HasSuffix(mediaType, "+json"):
		sum = sumOfJSON(body)
	}
	if sum == nil {
		_, _ = io.Copy(io.Discard, body) // body keeps the error
		sum = all.Sum(nil)
	}
	return sum, body.err
}

// checkedReader keeps the error of a reader, to tell it from that of a parser.
type checkedReader struct {
	from io.Reader
	err  error
}

func (c *checkedReader) Read(b []byte) (int, error) {
	n, err := c.from.Read(b)
	if err != nil && err != io.EOF {
		c.err = err
	}
	return n, err
}

// exact is the default fingerprint: the SHA-256 of the body. If outer middleware has left only a parsed form, the form counts.
func exact(r *http.Request) ([]byte, error) {
	if r.Body != nil && r.Body != http.NoBody {
		return sumOfBytes(r.Body)
	}
	if hasForm(r) {
		return sumOfForm(r)
	}
	empty := sha256.Sum256(nil)
	return empty[:], nil
}

func sumOfBytes(r io.Reader) ([]byte, error) {
	h := sha256.New()
	_, err := io.Copy(h, r)
	return h.Sum(nil), err
}

// maxJSON is the size of the largest JSON that is compared canonically. That takes several times its size in memory.
const maxJSON = 1 << 20

// sumOfJSON returns nil if the body isn't one JSON value with one meaning, or is too large.
func sumOfJSON(body io.Reader) []byte {
	text, err := io.ReadAll(io.LimitReader(body, maxJSON+1))
	if err != nil || len(text) > maxJSON {
		return nil
	}
	value := jsontext.Value(text)
	err = value.Canonicalize(jsontext.CanonicalizeRawInts(false), jsontext.CanonicalizeRawFloats(false))
	if err != nil {
		return nil
	}
	// Numbers keep their spelling unless each of them is exact as a float64. Otherwise, two large IDs could become the same.
	object := slices.Concat([]byte(`{"":`), value, []byte(`}`))
	if respelled, err := canonical.Object(object, 8*maxJSON); err == nil {
		object = respelled
	}
	sum := sha256.Sum256(object)
	return append([]byte("json "), sum[:]...)
}

// sumOfParts returns nil if the body is malformed.
func sumOfParts(mediaType string, parts *multipart.Reader) []byte {
	d := digest{sha256.New()}
	d.addString(mediaType)
	content, buffer := sha256.New(), make([]byte, 4<<10)
	for {
		part, err := parts.NextRawPart()
		if err == io.EOF { // an early end has another error, which wraps this one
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

// sumOfForm covers everything that a handler can still read of a body that was parsed.
func sumOfForm(r *http.Request) ([]byte, error) {
	d := digest{sha256.New()}
	d.addFields(r.PostForm)
	if form := r.MultipartForm; form != nil {
		d.addFields(form.Value)
		for _, name := range slices.Sorted(maps.Keys(form.File)) {
			for _, header := range form.File[name] {
				sum, err := sumOfFile(header)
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

func sumOfFile(header *multipart.FileHeader) ([]byte, error) {
	file, err := header.Open()
	if err != nil {
		return nil, err
	}
	defer file.Close()
	return sumOfBytes(file)
}

// digest hashes each string and list along with its length, so that no two sequences of them give the same bytes.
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
