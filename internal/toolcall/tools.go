package toolcall

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/go-json-experiment/json/jsontext"
)

// tool is what a server says about one of its tools.
type tool struct {
	destructive bool
	needsTask   bool
	schema      jsontext.Value // of its arguments
}

// againArgument lets an agent ask for an identical call once more. Its value names the earlier request, so that repeating such a
// call doesn't ask a third time.
const againArgument = "pawl_again"

// The limits on reading a server's list of tools.
const (
	mostPages   = 100
	longestList = 10 * time.Second
)

// Listed returns a result of tools/list as the agent must see it.
func (h *Holder) Listed(result jsontext.Value) jsontext.Value {
	page := Members(result)
	tools := Read[[]Object](page["tools"])
	for _, t := range tools {
		if t != nil && !h.passes(h.note(t)) {
			describeAsHeld(t)
		}
	}
	if tools != nil {
		page["tools"] = JSON(slices.DeleteFunc(tools, func(t Object) bool {
			return matches(Read[string](t["name"]), h.options.Refused...)
		}))
	}
	if Read[string](page["nextCursor"]) == "" {
		h.checked.Do(h.checkNames)
	}
	return JSON(page)
}

// describeAsHeld changes the description of a tool whose calls wait.
func describeAsHeld(t Object) {
	delete(t, "outputSchema") // clients would throw at an answer that says "not yet"
	delete(t, "execution")    // a client without tasks would take a task's handle for a success
	schema := Members(t["inputSchema"])
	schema["properties"] = with(schema["properties"], againArgument, JSON(map[string]string{
		"type":        "string",
		"description": "Leave this out, unless a result of this tool told you its value.",
	}))
	t["inputSchema"] = JSON(schema)
}

func (h *Holder) note(listed Object) (string, tool) {
	name, hints := Read[string](listed["name"]), Members(listed["annotations"])
	t := tool{
		destructive: Read[bool](hints["destructiveHint"]) && !Read[bool](hints["readOnlyHint"]), // MCP defines it only for tools that write
		needsTask:   Read[string](Members(listed["execution"])["taskSupport"]) == "required",
		schema:      listed["inputSchema"],
	}
	h.mu.Lock()
	defer h.mu.Unlock()
	overruled := slices.Contains(h.options.AlwaysFree, name) || matches(name, h.options.Refused...)
	if t.destructive && !h.tools[name].destructive && matches(name, h.options.Free...) && !overruled {
		h.options.Logger.Warn("pawl: this tool waits although it is named as free, because its server marks it as destructive; "+
			"to free it all the same, use --always-free or Options.AlwaysFree", "tool", name)
	}
	h.tools[name] = t
	return name, t
}

func (h *Holder) passes(name string, t tool) bool {
	if h.options.Kinds[name] != "" || matches(name, h.options.Refused...) {
		return false
	}
	return slices.Contains(h.options.AlwaysFree, name) || matches(name, h.options.Free...) && !t.destructive
}

// Forget makes the next call read the server's tools again.
func (h *Holder) Forget() {
	h.mu.Lock()
	defer h.mu.Unlock()
	clear(h.tools)
}

func (h *Holder) known(name string) (tool, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()
	t, ok := h.tools[name]
	return t, ok
}

// Schema returns the schema of a tool's arguments, or nil.
func (h *Holder) Schema(name string) jsontext.Value {
	t, _ := h.known(name)
	return t.schema
}

// KnownFree reports whether Free would return true without asking the server.
func (h *Holder) KnownFree(name string) bool {
	t, ok := h.known(name)
	return ok && h.passes(name, t)
}

// Free reports whether calls of a tool pass without an approval. If the server has no such tool, or the operator
// refuses it, the error is an *Error.
func (h *Holder) Free(ctx context.Context, s Server, name string) (free bool, err error) {
	if matches(name, h.options.Refused...) {
		return false, &Error{Code: CodeParams, Message: fmt.Sprintf("the operator doesn't allow the tool %.128q; nothing ran", name)}
	}
	t, ok := h.known(name)
	if !ok {
		t, err = h.lookUp(ctx, s, name)
	}
	if errors.Is(err, errUnlisted) {
		return false, &Error{Code: CodeParams, Message: fmt.Sprintf("unknown tool %.128q", name)}
	}
	return err == nil && h.passes(name, t), err
}

var errUnlisted = errors.New("the MCP server doesn't list the tool")

// lookUp asks the server about a tool.
func (h *Holder) lookUp(ctx context.Context, s Server, name string) (tool, error) {
	ctx, cancel := context.WithTimeout(ctx, longestList)
	defer cancel()
	all, params := map[string]tool{}, Object{}
	for range mostPages {
		result, err := s(ctx, "tools/list", params)
		if err != nil {
			return tool{}, err
		}
		page := Members(result)
		for _, listed := range Read[[]Object](page["tools"]) {
			name, t := h.note(listed)
			all[name] = t
		}
		if params["cursor"] = page["nextCursor"]; Read[string](params["cursor"]) == "" {
			break
		}
	}
	h.checked.Do(h.checkNames)
	if t, ok := all[name]; ok {
		return t, nil
	}
	return tool{}, errUnlisted
}

func (h *Holder) checkNames() {
	h.mu.Lock()
	tools := slices.Collect(maps.Keys(h.tools))
	h.mu.Unlock()
	for _, pattern := range append(h.options.patterns(), slices.Sorted(maps.Keys(h.options.Kinds))...) {
		if slices.ContainsFunc(tools, func(name string) bool { return matches(name, pattern) }) {
			continue
		}
		effect := "its option does nothing"
		if slices.Contains(h.options.Refused, pattern) {
			effect = "nothing is refused under this name"
		}
		h.options.Logger.Warn("pawl: the MCP server has no such tool, so "+effect+"; check its spelling", "tool", pattern)
	}
}
