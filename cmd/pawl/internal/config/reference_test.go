package config

import (
	"fmt"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
)

const reference = "../../../../docs/reference/"

// section is a part of the configuration that has keys of its own, such as credentials.NAME.
type section struct {
	path string
	keys reflect.Type
}

// sectionsOf returns a section and all sections below it.
func sectionsOf(s section) []section {
	all := []section{s}
	for _, field := range fieldsOf(s.keys) {
		if inner, ok := s.subsection(field); ok {
			all = append(all, sectionsOf(inner)...)
		}
	}
	return all
}

func (s section) pathOf(field reflect.StructField) string {
	return strings.TrimPrefix(s.path+"."+keyOf(field), ".")
}

// subsection returns the section that a key begins.
func (s section) subsection(field reflect.StructField) (section, bool) {
	inner := section{path: s.pathOf(field), keys: field.Type}
	switch field.Type.Kind() {
	case reflect.Map:
		inner.path += ".NAME"
		inner.keys = field.Type.Elem()
	case reflect.Slice:
		inner.keys = field.Type.Elem()
	}
	return inner, inner.keys.Kind() == reflect.Struct
}

// describeType says what can be written for a type.
func describeType(t reflect.Type) string {
	if values := enumValues(t); values != nil {
		return "`" + strings.Join(values, "`, `") + "`"
	}
	if t == reflect.TypeFor[time.Duration]() {
		return "duration"
	}
	switch t.Kind() {
	case reflect.Struct:
		return "object"
	case reflect.Map:
		return "map: " + describeType(t.Elem())
	case reflect.Slice:
		return "list: " + describeType(t.Elem())
	case reflect.Pointer:
		return describeType(t.Elem())
	case reflect.Bool:
		return "boolean"
	case reflect.Uint:
		return "number"
	default:
		return "string"
	}
}

// setNonZero gives a zero value another one.
func setNonZero(v reflect.Value) {
	switch v.Kind() {
	case reflect.Struct:
		setNonZero(v.Field(0))
	case reflect.Map:
		v.Set(reflect.MakeMap(v.Type()))
	case reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 1, 1))
	case reflect.Pointer:
		v.Set(reflect.New(v.Type().Elem()))
	case reflect.Bool:
		v.SetBool(true)
	case reflect.Int64:
		v.SetInt(1)
	default:
		v.SetString("other")
	}
}

// appliesAfter changes one key of the top level or of the console, and asks the server's own code what that needs.
func (s section) appliesAfter(field reflect.StructField) string {
	var next Config
	parent := reflect.ValueOf(&next).Elem()
	if s.path == "console" {
		parent = reflect.ValueOf(&next.Console).Elem()
	}
	if field.Type == reflect.TypeFor[Console]() {
		return "see its keys"
	}
	setNonZero(parent.FieldByIndex(field.Index))
	if (Config{}).NeedRestart(next) != nil {
		return "restart"
	}
	return "`SIGHUP`"
}

func (s section) table() []string {
	columns := []string{"Key", "Type", "Description"}
	withReload := s.path == "" || s.path == "console"
	if withReload {
		columns = append(columns, "Applied on")
	}
	lines := pagetest.Header(columns...)
	for _, field := range fieldsOf(s.keys) {
		value := describeType(field.Type)
		if inner, ok := s.subsection(field); ok {
			value = fmt.Sprintf("[%s](#%s)", value, strings.ToLower(strings.ReplaceAll(inner.path, ".", "")))
		}
		cells := []string{"`" + keyOf(field) + "`", value, helpOf(field)}
		if withReload {
			cells = append(cells, s.appliesAfter(field))
		}
		lines = append(lines, pagetest.Row(cells...))
	}
	return lines
}

// helpOf puts addresses and names with an underscore in code font, so that Markdown makes no link or emphasis of them.
func helpOf(field reflect.StructField) string {
	code := regexp.MustCompile(`\w+://\S*[^\s.,]|\b[A-Za-z]+(_[A-Za-z]+)+\b`)
	return code.ReplaceAllString(field.Tag.Get("help"), "`$0`")
}

func TestPageOfKeys(t *testing.T) {
	var lines []string
	for _, s := range sectionsOf(section{keys: reflect.TypeFor[Config]()}) {
		heading := "## `" + s.path + "`"
		if s.path == "" {
			heading = "## Top-level keys"
		}
		lines = append(lines, "", heading, "")
		lines = append(lines, s.table()...)
	}
	pagetest.Check(t, reference+"configuration.md", "keys", lines)
}

// TestPageOfIdentityProviders loads each example as the configuration of a server.
func TestPageOfIdentityProviders(t *testing.T) {
	page := pagetest.Read(t, reference+"identity-providers.md")
	blocks := regexp.MustCompile("(?s)```yaml\n(.*?)```").FindAllStringSubmatch(page, -1)
	if len(blocks) == 0 {
		t.Fatal("the page has no example")
	}
	for _, block := range blocks {
		if strings.Contains(block[1], "console:") || !strings.HasPrefix(block[1], "identity_providers:") {
			continue // the console's examples need secret files, and have their own tests
		}
		c, err := Load(write(t, "store: sqlite:pawl.db\n"+block[1]), nil)
		if err != nil || len(c.IdentityProviders) != 1 || len(c.Warnings()) > 0 {
			t.Errorf("the example can't be used: %v %v\n%s", err, c.Warnings(), block[1])
		}
	}
}

// TestVendorSamplesLoad loads each sample for an identity provider or a managed database.
func TestVendorSamplesLoad(t *testing.T) {
	for dir, rest := range map[string]string{"identity-providers": "store: sqlite:pawl.db\n", "databases": ""} {
		paths, err := filepath.Glob("../../../../deploy/" + dir + "/*.yaml")
		if err != nil || len(paths) == 0 {
			t.Fatalf("%s has no sample: %v", dir, err)
		}
		for _, path := range paths {
			if c, err := Load(write(t, rest+pagetest.Read(t, path)), nil); err != nil || len(c.Warnings()) > 0 {
				t.Errorf("%s can't be used: %v %v", path, err, c.Warnings())
			}
		}
	}
}
