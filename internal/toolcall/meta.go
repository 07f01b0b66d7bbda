package toolcall

import (
	"maps"
	"slices"
	"strings"

	"github.com/go-json-experiment/json/jsontext"

	"github.com/pawl-go/pawl/internal/api"
)

// Names in _meta.
const (
	MetaProtocol  = "io.modelcontextprotocol/"       // begins the names that MCP defines
	MetaVersion   = MetaProtocol + "protocolVersion" // only from clients that need no initialize
	MetaOperation = "pawl/operationId"
)

// isProtocolMeta reports whether MCP defines a name.
func isProtocolMeta(name string) bool {
	return strings.HasPrefix(name, MetaProtocol) ||
		slices.Contains([]string{"progressToken", "traceparent", "tracestate", "baggage"}, name)
}

// splitMeta returns the fields of a call's _meta that the operator has listed, and the names that the tool won't get
// although they can change what the call means.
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

// meta returns the _meta of a call to the tool. Of the client's, only what people approved and what the protocol needs passes.
func (v visit) meta(t api.Task, approved Object) jsontext.Value {
	meta := Object{}
	maps.Copy(meta, approved)
	meta[MetaOperation] = JSON(t.Operation.ID)
	meta["pawl/caller"] = JSON(t.Task.Caller)
	for name, value := range Members(v.params["_meta"]) {
		switch name {
		case MetaVersion, MetaProtocol + "clientInfo", MetaProtocol + "logLevel", "traceparent", "tracestate":
			meta[name] = value
		case MetaProtocol + "clientCapabilities":
			meta[name] = withoutTasks(Members(value))
		case "progressToken":
			if v.waits() {
				meta[name] = value
			}
		}
	}
	return JSON(meta)
}

// withoutTasks keeps a server from answering with a task, whose outcome only the client would see.
func withoutTasks(capabilities Object) jsontext.Value {
	if extensions := Read[Object](capabilities["extensions"]); extensions != nil {
		delete(extensions, MetaProtocol+"tasks")
		capabilities["extensions"] = JSON(extensions)
	}
	return JSON(capabilities)
}
