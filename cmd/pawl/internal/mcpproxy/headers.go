package mcpproxy

import (
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/toolcall"
)

// This file has the HTTP rules of MCP 2026-07-28, for both directions: headers that repeat parts of a request, and the
// statuses of errors.

// statelessSince is the first version of MCP without initialize and sessions.
const statelessSince = "2026-07-28"

// The names of streamable HTTP.
const (
	sessionHeader = "Mcp-Session-Id"
	versionHeader = "Mcp-Protocol-Version"
	methodHeader  = "Mcp-Method"
	nameHeader    = "Mcp-Name"
	paramHeader   = "Mcp-Param-"
	eventStream   = "text/event-stream"
)

// The codes of errors that have an HTTP status of their own.
const (
	codeNoMethod       = -32601
	codeHeaderMismatch = -32020
	codeNoCapability   = -32021
	codeVersion        = -32022
)

// statusOf returns the HTTP status of a response.
func statusOf(m message) int {
	switch toolcall.Read[toolcall.Error](m.Error).Code {
	case codeNoMethod:
		return http.StatusNotFound
	case toolcall.CodeParse, toolcall.CodeRequest, toolcall.CodeParams, codeHeaderMismatch, codeNoCapability, codeVersion:
		return http.StatusBadRequest
	}
	return http.StatusOK
}

// mirror is a part of a request that a header repeats.
type mirror struct {
	header   string
	value    jsontext.Value
	optional bool // a client can leave the header out
}

// mirrors returns the parts of a request that headers repeat, except for a tool's arguments.
func mirrors(m message) []mirror {
	all := []mirror{
		{header: versionHeader, value: m.meta()[toolcall.MetaVersion]},
		{header: methodHeader, value: toolcall.JSON(m.Method)},
	}
	switch {
	case m.Method == "tools/call" || m.Method == "prompts/get":
		return append(all, mirror{header: nameHeader, value: m.Params["name"]})
	case m.Method == "resources/read":
		return append(all, mirror{header: nameHeader, value: m.Params["uri"]})
	}
	for _, field := range []string{"name", "uri", "taskId"} { // of extensions
		if value := m.Params[field]; value != nil {
			return append(all, mirror{header: nameHeader, value: value, optional: true})
		}
	}
	return all
}

// mirroredArguments returns the arguments that a tool's schema marks with x-mcp-header, also those that are missing.
func mirroredArguments(schema, value jsontext.Value) (all []mirror) {
	described, members := toolcall.Members(schema), toolcall.Members(value)
	if name := toolcall.Read[string](described["x-mcp-header"]); name != "" {
		all = append(all, mirror{header: paramHeader + name, value: value})
	}
	properties := toolcall.Members(described["properties"])
	for _, name := range slices.Sorted(maps.Keys(properties)) { // two of them can name the same header
		all = append(all, mirroredArguments(properties[name], members[name])...)
	}
	return all
}

// text returns a part's value before any encoding, and whether it has a header.
func (m mirror) text() (string, bool) {
	switch m.value.Kind() {
	case '0', 't', 'f':
		return string(m.value), true
	case '"':
		return toolcall.Read[string](m.value), true
	}
	return "", false
}

// A value that a header can't carry is in Base64 between these marks.
const (
	encodedStart = "=?base64?"
	encodedEnd   = "?="
)

func isUnprintable(r rune) bool { return r < ' ' || r > '~' }

func (m mirror) set(h http.Header) {
	text, ok := m.text()
	if !ok {
		return
	}
	if text != strings.TrimSpace(text) || strings.HasPrefix(text, "=?") || strings.ContainsFunc(text, isUnprintable) {
		text = encodedStart + base64.StdEncoding.EncodeToString([]byte(text)) + encodedEnd
	}
	h.Set(m.header, text)
}

// matches reports whether the headers of a request agree with this part of its body.
func (m mirror) matches(h http.Header) bool {
	want, wanted := m.text()
	values := h.Values(m.header)
	if len(values) == 0 {
		return !wanted || m.optional
	}
	got := values[0]
	if !wanted || len(values) > 1 || strings.ContainsFunc(got, func(r rune) bool { return r != '\t' && isUnprintable(r) }) {
		return false
	}
	rest, starts := strings.CutPrefix(got, encodedStart)
	encoded, ends := strings.CutSuffix(rest, encodedEnd)
	if starts && ends && m.header != versionHeader && m.header != methodHeader {
		decoded, err := base64.StdEncoding.DecodeString(encoded)
		if err != nil {
			return false
		}
		got = string(decoded)
	}
	if m.value.Kind() == '0' {
		number, err := strconv.ParseFloat(got, 64)
		return err == nil && number == toolcall.Read[float64](m.value)
	}
	return got == want
}

// isPlain reports whether a client doesn't know the headers of MCP 2026-07-28, as a script doesn't. Released proxies serve it.
func isPlain(h http.Header) bool { return h.Get(versionHeader) == "" && h.Get(methodHeader) == "" }

// checkMirrors returns an error unless the headers agree with all parts. A gateway before the proxy can decide by them.
func checkMirrors(h http.Header, all []mirror) error {
	plain := isPlain(h)
	for _, m := range all {
		m.optional = m.optional || plain
		if !m.matches(h) {
			text := fmt.Sprintf("pawl: the header %.100s must have the same value as the body", m.header)
			return &toolcall.Error{Code: codeHeaderMismatch, Message: text}
		}
	}
	return nil
}

// isStateless reports whether a request over HTTP is from a client that needs no initialize.
func isStateless(h http.Header, m message) bool {
	version := m.meta()[toolcall.MetaVersion]
	if m.Method == "initialize" || h.Get(sessionHeader) != "" {
		return toolcall.Read[string](version) >= statelessSince
	}
	return version != nil || h.Get(versionHeader) >= statelessSince
}

// checkStateless returns the error for a stateless request that must not reach the server.
func checkStateless(h http.Header, m message) error {
	if m.meta()[toolcall.MetaVersion].Kind() != '"' {
		return &toolcall.Error{Code: toolcall.CodeParams, Message: "pawl: _meta must have the field " + toolcall.MetaVersion}
	}
	if err := checkMirrors(h, mirrors(m)); err != nil {
		return err
	}
	if m.Method == "initialize" { // it would change the session that all such clients share
		return &toolcall.Error{Code: codeNoMethod, Message: "pawl: this version of MCP has no initialize; use server/discover"}
	}
	return nil
}
