package rules_test

import (
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/pawl-go/pawl/internal/rules"
)

func TestReasonKeepsProviderID(t *testing.T) {
	for _, reason := range []string{
		"", "pending", strings.Repeat("é", rules.MaxReason/2), rules.WithProviderID("earlier", "re_0"),
	} {
		for _, id := range []string{"re_1", "SM1", strings.Repeat("a", 200)} {
			got := rules.WithProviderID(reason, id)
			if rules.ProviderID(got) != id || len(got) > rules.MaxReason || !utf8.ValidString(got) {
				t.Errorf("%.20q with the ID %.20q is %q", reason, id, got)
			}
		}
		for _, id := range []string{"", "two words", "a/b", "a\n", strings.Repeat("a", 201)} {
			if got := rules.WithProviderID(reason, id); got != reason {
				t.Errorf("%q was kept as an ID: %q", id, got)
			}
		}
	}
}
