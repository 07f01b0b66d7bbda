package toolcall

import (
	"encoding/json/jsontext"
	"maps"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/internal/api"
)

// Field names in _meta, the metadata object of MCP requests and results.
const (
	MetaProtocol     = "io.modelcontextprotocol/"       // prefix of the names that MCP defines
	MetaVersion      = MetaProtocol + "protocolVersion" // sent only by stateless clients, which skip initialize
	MetaCapabilities = MetaProtocol + "clientCapabilities"
	MetaOperation    = "pawl/operationId"
)

// isProtocolMeta reports whether MCP defines this _meta field.
func isProtocolMeta(name string) bool {
	return strings.HasPrefix(name, MetaProtocol) ||
		slices.Contains([]string{"progressToken", "traceparent", "tracestate", "baggage"}, name)
}

// splitMeta returns the fields of a call's _meta that are listed in Options.Meta, and the names of unrecognized fields.
// The tool won't receive the latter, so they need a warning: they could change what the call means.
func (h *Holder) splitMeta(meta Object) (listed Object, dropped []string) {
	listed = Object{}
	for _, name := range slices.Sorted(maps.Keys(meta)) {
		switch {
		case slices.Contains(h.options.Meta, name):
			listed[name] = meta[name]
		case !isProtocolMeta(name) && !isHostMeta(name, meta) && !strings.HasPrefix(name, "pawl/"):
			dropped = append(dropped, name)
		}
	}
	return listed, dropped
}

// buildMeta returns the _meta that the tool receives: the approved fields, the operation's ID and caller, and the
// client's fields that the protocol needs. The client's other fields weren't approved, and are dropped.
func (a clientAttempt) buildMeta(t api.Task, approved Object) jsontext.Value {
	meta := Object{}
	maps.Copy(meta, approved)
	meta[MetaOperation] = JSON(t.Operation.ID)
	meta["pawl/caller"] = JSON(t.Task.Caller)
	for name, value := range Fields(a.params["_meta"]) {
		switch name {
		case MetaVersion, MetaProtocol + "clientInfo", MetaProtocol + "logLevel", "traceparent", "tracestate":
			meta[name] = value
		case MetaCapabilities:
			meta[name] = WithoutTasks(Fields(value))
		case "progressToken":
			if a.isWaiting() {
				meta[name] = value
			}
		}
	}
	return JSON(meta)
}

// WithoutTasks removes the tasks extension from a client's capabilities. Otherwise, the server could respond with an
// asynchronous task, whose outcome only the client would see.
func WithoutTasks(capabilities Object) jsontext.Value {
	if extensions := DecodeOrZero[Object](capabilities["extensions"]); extensions != nil {
		delete(extensions, MetaProtocol+"tasks")
		capabilities["extensions"] = JSON(extensions)
	}
	return JSON(capabilities)
}
