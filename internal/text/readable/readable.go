// Package readable breaks an action's JSON details into the fields and diffs that an approver reads, so that the
// console and the terminal show the same ones. It escapes nothing: every path and text that it returns is untrusted.
package readable

import (
	"bytes"
	"encoding/json/jsontext"
	"fmt"
	"regexp"
	"strconv"
	"strings"
)

// A Node is one value in a JSON document.
type Node struct {
	Path  string // such as items[0].price; empty for the document itself
	Value jsontext.Value
	Names []string         // an object's field names
	Parts []jsontext.Value // an object's or array's values; empty for a leaf

	ListDepth int // the number of arrays that enclose the value
}

// Text returns the node's value if it is a string.
func (n Node) Text() (text string, isString bool) {
	unquoted, err := jsontext.AppendUnquote(nil, n.Value)
	return string(unquoted), err == nil
}

// MaxPathBytes is the path length at which the remaining value counts as a leaf. Each path includes the names of its
// ancestors, so deep nesting would otherwise inflate the output.
const MaxPathBytes = 100

// Walk calls visit for a JSON document and each value in it, in document order. It skips the parts of a node for which
// visit returns false. No two nodes have the same path.
func Walk(document []byte, visit func(Node) bool) { walk(Node{Value: document}, visit) }

func walk(n Node, visit func(Node) bool) {
	if len(n.Path) < MaxPathBytes {
		n.Names, n.Parts = splitContainer(n.Value)
	}
	if !visit(n) {
		return
	}
	for i := range n.Parts {
		walk(n.Child(i), visit)
	}
}

// Child returns the node of n.Parts[i].
func (n Node) Child(i int) Node {
	if n.Names == nil {
		return Node{Path: fmt.Sprintf("%s[%d]", n.Path, i), Value: n.Parts[i], ListDepth: n.ListDepth + 1}
	}
	path := strings.TrimPrefix(n.Path+"."+FormatName(n.Names[i]), ".")
	return Node{Path: path, Value: n.Parts[i], ListDepth: n.ListDepth}
}

var plainName = regexp.MustCompile(`^[\pL\pN_-]+$`)

// FormatName quotes a name that has special characters, so that the key "a.b" can't be mistaken for the path a.b.
func FormatName(name string) string {
	if plainName.MatchString(name) {
		return name
	}
	return strconv.Quote(name)
}

// splitContainer returns the elements of a JSON array, or the names and values of an object. It returns nil for scalars
// and invalid JSON.
func splitContainer(value jsontext.Value) (names []string, parts []jsontext.Value) {
	kind := value.Kind()
	if kind != '{' && kind != '[' {
		return nil, nil
	}
	d := jsontext.NewDecoder(bytes.NewBuffer(value))
	_, err := d.ReadToken()
	for err == nil && d.PeekKind() != '}' && d.PeekKind() != ']' {
		if kind == '{' {
			var name jsontext.Token
			name, err = d.ReadToken()
			if err != nil {
				break
			}
			names = append(names, name.String())
		}
		var part jsontext.Value
		part, err = d.ReadValue()
		parts = append(parts, part.Clone())
	}
	if err != nil {
		return nil, nil
	}
	return names, parts
}
