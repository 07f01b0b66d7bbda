package mcpproxy

import (
	"bufio"
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"
	"strings"

	"github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// largestMessage is the limit in both directions.
const largestMessage = 16 << 20

// message is a request, a notification, or a response. The proxy passes on only what it read, written anew on one line, so that the
// server can't find another call in the same bytes.
type message struct {
	Version string          `json:"jsonrpc"`
	ID      jsontext.Value  `json:"id,omitzero"`
	Method  string          `json:"method,omitzero"`
	Params  toolcall.Object `json:"params,omitzero"`
	Result  jsontext.Value  `json:"result,omitzero"`
	Error   jsontext.Value  `json:"error,omitzero"`

	lost error // is set if a response isn't the server's own word on the request
}

func (m message) isRequest() bool { return m.Method != "" && m.ID != nil }

func (m message) meta() toolcall.Object { return toolcall.Members(m.Params["_meta"]) }

func (m message) line() []byte {
	m.Version = "2.0"
	return append(toolcall.JSON(m), '\n')
}

// failure returns an error as the response to a request.
func failure(id jsontext.Value, err error) message {
	e, ok := errors.AsType[*toolcall.Error](err)
	if !ok {
		e = &toolcall.Error{Code: toolcall.CodeInternal, Message: "pawl: " + err.Error()}
	}
	if id == nil {
		id = []byte("null")
	}
	return message{ID: id, Error: toolcall.JSON(e), lost: err}
}

func invalid(format string, args ...any) error {
	return &toolcall.Error{Code: toolcall.CodeRequest, Message: "pawl: " + fmt.Sprintf(format, args...)}
}

// parse reads a message. After an error, the message has its ID and method, if they can be found.
func parse(b []byte, o json.Options) (m message, err error) {
	switch {
	case len(b) > largestMessage:
		return salvage(b), invalid("a message must have at most %d MiB", largestMessage>>20)
	case jsontext.Value(b).Kind() == '[':
		return m, invalid("send each message by itself, and not in a batch")
	}
	err = json.Unmarshal(b, &m, o)
	if wrong, ok := errors.AsType[*jsontext.SyntacticError](err); ok {
		text := fmt.Sprintf("pawl: a message must be valid JSON without duplicate fields; see byte %d", wrong.ByteOffset)
		return salvage(b), &toolcall.Error{Code: toolcall.CodeParse, Message: text}
	}
	if err != nil || m.Version != "2.0" || (m.Method == "") == (m.Result == nil && m.Error == nil) || m.isRequest() && !isID(m.ID) {
		return salvage(b), invalid("a message must be a request, a notification, or a response of JSON-RPC 2.0")
	}
	if m.Error.Kind() == 'n' {
		m.Error = nil
	}
	return m, nil
}

func isID(v jsontext.Value) bool { return v.Kind() == '"' || v.Kind() == '0' }

// fromClient also refuses what a lenient server could take for the call of another tool.
func fromClient(b []byte) (message, error) {
	m, err := parse(b, jsontext.AllowInvalidUTF8(true))
	if err != nil || !resembles(m.Method, "tools/call") {
		return m, err
	}
	for member := range m.Params {
		if member != "name" && resembles(member, "name") {
			return m, invalid("a call must name its tool once, in the field name")
		}
	}
	if name := toolcall.Read[string](m.Params["name"]); m.Method != "tools/call" || m.ID == nil || name == "" {
		return m, invalid("a call must have the method tools/call, an ID, and the name of a tool")
	}
	return m, nil
}

func resembles(text, name string) bool {
	text, _, _ = strings.Cut(text, "\x00")
	return strings.EqualFold(strings.TrimSpace(text), name)
}

// tail is how much of the end of an oversized message is kept. The TypeScript SDK writes the ID last.
const tail = 256

var lastID = regexp.MustCompile(`,\s*"id"\s*:\s*(0|-?[1-9]\d*|"[\w.:-]*")\s*(,\s*"jsonrpc"\s*:\s*"2.0"\s*)?}\s*$`)

// salvage finds the ID of a broken message. Without it, the sender would get no error, and wait.
func salvage(b []byte) (m message) {
	if found := lastID.FindSubmatch(b[max(0, len(b)-tail):]); found != nil {
		m.ID = bytes.Clone(found[1])
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(b), toolcall.Lenient())
	for _, err := d.ReadToken(); err == nil; {
		value, _ := d.ReadValue()
		name := toolcall.Read[string](value)
		switch value, err = d.ReadValue(); {
		case name == "id" && isID(value):
			m.ID = value.Clone()
		case name == "method":
			m.Method = toolcall.Read[string](value)
		case name == "result" || name == "error":
			m.Result = []byte("null") // marks a response
		}
	}
	return m
}

// bounded appends to a message. Beyond the limit, it keeps only the tail.
func bounded(b, more []byte) []byte {
	if b = append(b, more...); len(b) > largestMessage+tail {
		return append(b[:largestMessage], b[len(b)-tail:]...)
	}
	return b
}

// eachLine calls do with each line, without its end, until do returns false or the input ends.
func eachLine(r io.Reader, do func([]byte) bool) {
	lines := bufio.NewReaderSize(r, 64<<10)
	for line := []byte(nil); ; {
		part, more, err := lines.ReadLine()
		if line = bounded(line, part); more {
			continue
		}
		if err != nil || !do(line) {
			return
		}
		line = nil
	}
}
