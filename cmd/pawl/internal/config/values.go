package config

import (
	"fmt"
	"reflect"
	"regexp"

	yaml "go.yaml.in/yaml/v4"

	"github.com/pawl-go/pawl/internal/text/lookalike"
)

var (
	yamlComment  = regexp.MustCompile(`(^|\s)#.*`)
	leadingZeros = regexp.MustCompile(`^0+(\d+)$`)
)

// warnOfStrayCharacter warns if a name or value starts or ends with an invisible character or a quote.
func (c *Config) warnOfStrayCharacter(n *yaml.Node, name string) {
	if stray := lookalike.StrayChar(n.Value); stray != "" {
		c.warnings = append(c.warnings, linePrefix(n.Line)+name+" has "+stray+", which counts as a part of it")
	}
}

// checkEmptyValue rejects an empty string in a field, or in an entry of a field that is a map. A template writes that
// for an unset variable, and it would remove most restrictions. The tag empty:"ok" marks a map whose empty values are
// sent to a provider.
func checkEmptyValue(n *yaml.Node, field reflect.StructField) (problems []string) {
	check := func(n *yaml.Node, name string) {
		if n.Kind == yaml.ScalarNode && n.ShortTag() == "!!str" && n.Value == "" {
			problems = append(problems, linePrefix(n.Line)+name+" is empty; delete the key to keep its default, "+
				"or write the intended value, unless that changes a caller or the store, "+
				"whose keys would be rejected or run again")
		}
	}
	switch {
	case field.Tag.Get("empty") == "ok":
	case field.Type.Kind() == reflect.String:
		check(n, keyOf(field))
	case field.Type == reflect.TypeFor[map[string]string]() && n.Kind == yaml.MappingNode:
		for i := 0; i < len(n.Content); i += 2 {
			check(n.Content[i+1], keyOf(field)+"."+n.Content[i].Value)
		}
	}
	return problems
}

// normalizeNumber strips leading zeros from an unquoted number in n. It warns if the number might not mean what its
// author intended, such as 1.000.
func (c *Config) normalizeNumber(n *yaml.Node, name string) {
	written := n.Value
	if leadingZeros.MatchString(written) && n.Style == 0 { // the library would read it as octal
		n.Value, n.Tag = leadingZeros.ReplaceAllString(written, "$1"), "!!int"
	}
	var number uint
	if err := n.Load(&number); err == nil && fmt.Sprint(number) != written {
		c.warnings = append(c.warnings, fmt.Sprintf(
			"%s%s is %s, which Pawl reads as %d; write only digits, without a leading zero",
			linePrefix(n.Line), name, written, number))
	}
}
