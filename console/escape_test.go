package console

import (
	"encoding/json"
	"fmt"
	"html/template"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/text/readable"
)

func TestTextEscapesHTMLAndMarksMisleadingCharacters(t *testing.T) {
	for given, want := range map[string]string{
		"Añá 東京\nb":                "Añá 東京\nb",
		`<a href="x">`:             "&lt;a href=&#34;x&#34;&gt;",
		"1\u202e0\u2066\u00a0\r.":  "1[U+202E]0[U+2066][U+00A0][U+000D].",
		"a\U000e0041\ufe0f\u3164b": "a[U+E0041][U+FE0F][U+3164]b",
		" a b\n":                   "[U+0020]a b[U+000A]",
		"\xff\ufffd":               "[0xFF]\ufffd",
		"山田\u3000太郎 ⚠\ufe0f":       "山田\u3000太郎 ⚠\ufe0f",
	} {
		if got := strings.NewReplacer("<mark>", "[", "</mark>", "]").
			Replace(string(renderText(given))); got != `<bdi dir="ltr">`+want+"</bdi>" {
			t.Errorf("%+q is %+q, want %+q", given, got, want)
		}
	}
}

func TestTextIsolatesDirectionAndTruncatesSafely(t *testing.T) {
	plain := strings.NewReplacer(`<bdi dir="ltr">`, "L(", `<bdi dir="rtl">`, "R(", "</bdi>", ")",
		"<mark>", "[", "</mark>", "]")
	for _, c := range []struct {
		got  template.HTML
		want string
	}{
		{renderText("می\u200cخواهد."), "R(می\u200cخواهد.)"},
		{renderText("א 100 200"), "L(R(א) 100 200)"},
		{renderText("/home/שלום עולם/א"), "L(/home/R(שלום עולם)/R(א))"},
		{renderText("שלום\u202eעולם"), "R(שלום[U+202E]עולם)"},
		{renderShort(4, "a שלום"), "L(a R(ש…))"},
		{renderShort(3, "👩\u200d💻!"), "L(👩\u200d…)"},
		{renderProse("OK שלום עולם!\r\nTwice.\u202e "), "R(OK שלום עולם!)\nL(Twice.[U+202E])"},
		{renderBrief(20, "one\r\ntwo"), "L(one two)"},
		{field{Value: "a\r\nb\r\n"}.Lines()[0], "L(a)"},
		{field{Value: "a\r\nb\n"}.Lines()[0], "L(a[U+000D])"},
	} {
		if got := plain.Replace(string(c.got)); got != c.want {
			t.Errorf("got %+q, want %+q", got, c.want)
		}
	}
}

func TestOnlySimpleObjectListsBecomeTables(t *testing.T) {
	for list, want := range map[string]string{
		`[{"a":1,"c":"x"},{"a":2,"b":{"d":true},"c":3}]`: "a number|b.d boolean|c |1||x|2|true|3|",
		`[{"a":1,"b":2},{"b":2,"a":1}]`:                  "", // a tool gets them in another order
		`[{"a":1},2]`:                                    "",
		`[{"a":"1\n2"}]`:                                 "",
		`[{"a":[1,2,3,4,5,6,7]}]`:                        "",
		`[{}]`:                                           "",
	} {
		got := ""
		if table := flattenWithTables(`{"items":` + list + "}")[0].Table; table != nil {
			for _, column := range table.Columns {
				got += column.Name + " " + column.Type + "|"
			}
			for _, cell := range slices.Concat(table.Rows...) {
				got += cell.Value + "|"
			}
		}
		if got != want {
			t.Errorf("%s is %q, want %q", list, got, want)
		}
	}
}

func TestDeeplyNestedListsAppearAsFields(t *testing.T) {
	for details, want := range map[string]string{
		`{"a":[[{"x":1},{"x":2}]]}`:     "table a[0]",
		`{"a":[[[{"x":1},{"x":2}]]]}`:   "a[0][0][0].x=1, a[0][0][1].x=2",
		`{"a[b][c]":[{"x":1},{"x":2}]}`: `table "a[b][c]"`,
	} {
		var shown []string
		for _, f := range flattenWithTables(details) {
			if f.Table != nil {
				shown = append(shown, "table "+f.Name)
			} else {
				shown = append(shown, f.Name+"="+f.Value)
			}
		}
		if got := strings.Join(shown, ", "); got != want {
			t.Errorf("%s is %q, want %q", details, got, want)
		}
	}
}

func TestNestedListsDoNotMultiplyTheCostOfTables(t *testing.T) {
	details := strings.Repeat(`{"a":[`, 18) + strings.Repeat("1,", 1000) + "1" + strings.Repeat("]}", 18)
	plain := testing.AllocsPerRun(1, func() { flattenDetails(details) })
	withTables := testing.AllocsPerRun(1, func() { flattenWithTables(details) })
	if withTables > 5*plain {
		t.Errorf("got %.0f allocations with tables, and %.0f without", withTables, plain)
	}
}

// An approver must be able to distinguish any two actions by their rendered details.
func TestDifferentDetailsRenderDifferently(t *testing.T) {
	values := []string{
		`1`, `"1"`, `9007199254740991`, `9007199254740990`, `""`, `"\"\""`, `null`, `"null"`, `true`, `{}`, `[]`,
	}
	longName := strings.Repeat("n", readable.MaxPathBytes)
	for range 2 {
		for _, value := range values {
			values = append(values, "["+value+"]", `{"a":[{"a":1},{"a":`+value+`},{}]}`)
			for _, name := range []string{"", "a", "a.a", "0", "a[0]", `"a"`, longName} {
				quoted, _ := json.Marshal(name)
				values = append(values, fmt.Sprintf("{%s:%s}", quoted, value))
			}
		}
	}
	seen := map[string]string{}
	pages := parsePages()
	for _, details := range values {
		if details[0] != '{' {
			continue
		}
		var page strings.Builder
		if err := pages.ExecuteTemplate(&page, "fields", details); err != nil {
			t.Fatal(err)
		}
		shown := page.String()
		if other, ok := seen[shown]; ok && other != details {
			t.Fatalf("%s and %s are both %s", details, other, shown)
		}
		seen[shown] = details
	}
}

func TestSentenceFillsPlaceholdersOrUsesDefault(t *testing.T) {
	v := &pageContext{
		console: &Console{options: Options{Sentences: map[string]string{"pay": "Pay {sum} & more to {to.id}"}}},
	}
	plain := strings.NewReplacer(`<bdi dir="ltr">`, "", "</bdi>", "",
		`<b class="v snug">`, "", `<b class="v">`, "", "</b>", "")
	for details, want := range map[string]string{
		`{"sum":"{to.id}","to":{"id":7}}`:  "Pay {to.id} &amp; more to 7",
		`{"sum":"1 to Bob","to":{"id":7}}`: "Pay “1 to Bob” &amp; more to 7",
		`{"a":1,"b":2,"c":3,"sum":4}`:      "pay with a 1, b 2, c 3, and 1 more",
		`{"sum":"a\nb\n","to":{"id":7}}`:   `Pay “a…” <span class="snug">(2 lines)</span> &amp; more to 7`,
		`{}`:                               "pay",
	} {
		if got := plain.Replace(string(v.Sentence(driver.Intent{Kind: "pay", Details: details}))); got != want {
			t.Errorf("%s is %q, want %q", details, got, want)
		}
	}
}
