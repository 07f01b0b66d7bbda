package console

import (
	"testing"

	"github.com/pawl-go/pawl/driver"
)

func TestRequestersCannotChooseTheLinkHost(t *testing.T) {
	for pattern, usable := range map[string]bool{
		"https://t.example/{$id}": true, "http://t.example:8080?id={a.b}": true, "https://t.example": true,
		"{url}": false, "//t.example/{a}": false, "/{a}": false, "javascript:{a}": false, "https://{a}.example/": false,
		"https://t.example{a}": false, "https://t.example:{a}/": false, "https:///{a}": false, "https://:1/{a}": false,
		"https://t.example@{a}/": false, `https://\/{a}`: false, "https://t.example/{a": false, "": false,
	} {
		if err := checkLink("pay", pattern); (err == nil) != usable {
			t.Errorf("%q: %v", pattern, err)
		}
	}
	v := &pageContext{console: &Console{options: Options{Links: map[string]string{"pay": "https://t.example/{a}"}}}}
	for details, want := range map[string]string{
		`{"a":42}`: "https://t.example/42", `{"a":"//b.example\\"}`: "https://t.example/%2F%2Fb.example%5C",
		`{"a":"."}`: "", `{"a":"../admin"}`: "", `{"a":""}`: "", `{"a":null}`: "", `{"b":1}`: "",
	} {
		got := ""
		if link := v.expandTicket("id", driver.Intent{Kind: "pay", Details: details}); link != nil {
			got = link.URL
		}
		if got != want {
			t.Errorf("%s links to %q, want %q", details, got, want)
		}
	}
}
