// Package reference generates the tables of the manual that follow from the public packages or from measurements, and
// checks that the pages have them. "make pages" writes them.
package reference

import (
	"cmp"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/pagetest"
	"github.com/pawl-go/pawl/timings"
)

const (
	root          = "../../"
	durationsPage = root + "docs/reference/timings.md"
)

// duration is a field of the type time.Duration.
type duration struct {
	name    string
	meaning string // its comment, without "NAME is"
}

// declaredDurations returns the exported durations of timings.Timings.
func declaredDurations(t *testing.T) []duration {
	t.Helper()
	file, err := parser.ParseFile(token.NewFileSet(), root+"timings/timings.go", nil,
		parser.ParseComments|parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}
	for node := range ast.Preorder(file) {
		if spec, ok := node.(*ast.TypeSpec); ok && spec.Name.Name == "Timings" {
			if fields, ok := spec.Type.(*ast.StructType); ok {
				return durationsOf(fields)
			}
		}
	}
	t.Fatal("timings/timings.go doesn't declare the struct Timings")
	return nil
}

func durationsOf(fields *ast.StructType) []duration {
	var found []duration
	for _, field := range fields.Fields.List {
		for _, name := range field.Names {
			if !name.IsExported() || types.ExprString(field.Type) != "time.Duration" {
				continue
			}
			text := strings.Join(strings.Fields(cmp.Or(field.Doc, field.Comment).Text()), " ")
			found = append(found,
				duration{name: name.Name, meaning: sentence(strings.TrimPrefix(text, name.Name+" is "))})
		}
	}
	return found
}

func sentence(text string) string {
	if text == "" {
		return ""
	}
	return strings.ToUpper(text[:1]) + strings.TrimSuffix(text[1:], ".") + "."
}

func formatDuration(d time.Duration) string {
	const day = 24 * time.Hour
	switch {
	case d%day == 0:
		return fmt.Sprintf("%d days", d/day)
	case d%time.Minute == 0:
		return fmt.Sprintf("%d min", d/time.Minute)
	}
	return fmt.Sprintf("%g s", d.Seconds())
}

// TestPageOfTimings also finds a comment that states a wrong default.
func TestPageOfTimings(t *testing.T) {
	defaults := timings.Timings{}.Filled()
	lines := pagetest.Header("Duration", "Default", "Stored", "Description")
	for _, d := range declaredDurations(t) {
		value := formatDuration(time.Duration(reflect.ValueOf(defaults).FieldByName(d.name).Int()))
		meaning := strings.Replace(d.meaning, " The default is "+value+".", "", 1)
		if strings.Contains(meaning, "The default is") {
			t.Errorf("the default of %s is %s, but its comment says: %s", d.name, value, meaning)
		}
		stored := "no"
		if _, agreed := defaults.Agreed()[d.name]; agreed {
			stored = "yes"
		}
		lines = append(lines, pagetest.Row("`"+d.name+"`", value, stored, meaning))
	}
	pagetest.Check(t, durationsPage, "timings", lines)

	lines = pagetest.Header("Constraint", "With the defaults")
	for _, rule := range defaults.Rules() {
		lines = append(lines, pagetest.Row(rule.Text, fmt.Sprintf("%v and %v", rule.Left, rule.Right)))
	}
	pagetest.Check(t, durationsPage, "constraints", lines)
}
