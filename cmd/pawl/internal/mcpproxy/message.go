package mcpproxy

import (
	"bufio"
	"bytes"
	"encoding/json/jsontext"
	"encoding/json/v2"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// maxMessageBytes limits the size of a message in both directions.
const maxMessageBytes = 16 << 20

// A message is a JSON-RPC request, notification, or response. The proxy encodes each parsed message again, on one line
// and with only these fields, so that a server with a different parser can't find a smuggled call in it. Nested values
// keep their original spelling.
type message struct {
	Version string          `json:"jsonrpc"`
	ID      jsontext.Value  `json:"id,omitzero"`
	Method  string          `json:"method,omitzero"`
	Params  toolcall.Object `json:"params,omitzero"`
	Result  jsontext.Value  `json:"result,omitzero"`
	Error   jsontext.Value  `json:"error,omitzero"`

	localErr error // set if the proxy created this response, or a gateway may have
}

func (m message) isRequest() bool { return m.Method != "" && m.ID != nil }

func (m message) meta() toolcall.Object { return toolcall.Fields(m.Params["_meta"]) }

func (m message) encodeLine() []byte {
	m.Version = "2.0"
	return append(toolcall.JSON(m), '\n')
}

// errorResponse returns a JSON-RPC error response to the request with this ID.
func errorResponse(id jsontext.Value, err error) message {
	e, ok := errors.AsType[*toolcall.Error](err)
	if !ok {
		e = &toolcall.Error{Code: toolcall.CodeInternal, Message: "pawl: " + err.Error()}
	}
	if id == nil {
		id = []byte("null")
	}
	return message{ID: id, Error: toolcall.JSON(e), localErr: err}
}

func invalidRequestf(format string, args ...any) error {
	return &toolcall.Error{Code: toolcall.CodeRequest, Message: "pawl: " + fmt.Sprintf(format, args...)}
}

// parseMessage parses and validates one message. On error, m still has the ID and method if they can be recovered.
func parseMessage(b []byte, o json.Options) (m message, err error) {
	switch {
	case len(b) > maxMessageBytes:
		return salvageEnvelope(b), invalidRequestf("a message must have at most %d MiB", maxMessageBytes>>20)
	case jsontext.Value(b).Kind() == '[':
		return m, invalidRequestf("send each message by itself, and not in a batch")
	}
	err = json.Unmarshal(b, &m, o)
	if syntaxErr, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		text := fmt.Sprintf("pawl: a message must be valid JSON without duplicate fields; see byte %d",
			syntaxErr.ByteOffset)
		return salvageEnvelope(b), &toolcall.Error{Code: toolcall.CodeParse, Message: text}
	}
	if err != nil || m.Version != "2.0" ||
		(m.Method == "") == (m.Result == nil && m.Error == nil) ||
		m.isRequest() && !isID(m.ID) {
		return salvageEnvelope(b),
			invalidRequestf("a message must be a JSON-RPC 2.0 request, notification, or response")
	}
	if m.Error.Kind() == 'n' {
		m.Error = nil
	}
	return m, nil
}

func isID(v jsontext.Value) bool { return v.Kind() == '"' || v.Kind() == '0' }

// parseClientMessage parses a client's message. It also rejects duplicate fields, and variant spellings of the method
// tools/call and of its name field. A lenient server could read such a message differently from the proxy, and run a
// tool without approval.
func parseClientMessage(b []byte) (message, error) {
	m, err := parseMessage(b, jsontext.AllowInvalidUTF8(true))
	if err != nil || !matchesLoosely(m.Method, "tools/call") {
		return m, err
	}
	for member := range m.Params {
		if member != "name" && matchesLoosely(member, "name") {
			return m, invalidRequestf("a call must name its tool once, in the field name")
		}
	}
	if name := toolcall.DecodeOrZero[string](m.Params["name"]); m.Method != "tools/call" || m.ID == nil || name == "" {
		return m, invalidRequestf("a call must have the method tools/call, an ID, and the name of a tool")
	}
	return m, nil
}

// matchesLoosely reports whether text equals name, ignoring case, surrounding spaces, and anything after a NUL.
func matchesLoosely(text, name string) bool {
	text, _, _ = strings.Cut(text, "\x00")
	return strings.EqualFold(strings.TrimSpace(text), name)
}

// tailBytes is how much of the end of an oversized message is kept, because the TypeScript SDK writes the ID last.
const tailBytes = 256

var trailingIDPattern = regexp.MustCompile(
	`,\s*"id"\s*:\s*(0|-?[1-9]\d*|"[\w.:-]*")\s*(,\s*"jsonrpc"\s*:\s*"2.0"\s*)?}\s*$`)

// salvageEnvelope recovers the ID and method of a malformed message. Without the ID, the proxy couldn't fail the
// request, and its sender would keep waiting.
func salvageEnvelope(b []byte) (m message) {
	if found := trailingIDPattern.FindSubmatch(b[max(0, len(b)-tailBytes):]); found != nil {
		m.ID = bytes.Clone(found[1])
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(b), toolcall.LenientJSON())
	for _, err := d.ReadToken(); err == nil; {
		value, _ := d.ReadValue()
		name := toolcall.DecodeOrZero[string](value)
		switch value, err = d.ReadValue(); {
		case name == "id" && isID(value):
			m.ID = value.Clone()
		case name == "method":
			m.Method = toolcall.DecodeOrZero[string](value)
		case name == "result" || name == "error":
			m.Result = []byte("null") // marks a response
		}
	}
	return m
}

// appendBounded appends more to b. Beyond maxMessageBytes, it keeps only the last tailBytes, which bounds memory but
// leaves the message recognizably oversized.
func appendBounded(b, more []byte) []byte {
	if b = append(b, more...); len(b) > maxMessageBytes+tailBytes {
		return append(b[:maxMessageBytes], b[len(b)-tailBytes:]...)
	}
	return b
}

// eachLine calls do with each line, without its line ending, until do returns false or the input ends.
func eachLine(r io.Reader, do func([]byte) bool) {
	lines := bufio.NewReaderSize(r, 64<<10)
	for line := []byte(nil); ; {
		part, more, err := lines.ReadLine()
		if line = appendBounded(line, part); more {
			continue
		}
		if err != nil || !do(line) {
			return
		}
		line = nil
	}
}
