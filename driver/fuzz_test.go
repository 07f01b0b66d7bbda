package driver

import (
	"regexp"
	"strings"
	"testing"
	"time"
)

// FuzzCursor checks that any 32 characters of base64url survive a round trip, and that other cursors are invalid.
func FuzzCursor(f *testing.F) {
	for _, cursor := range []string{"?", "AAAA", Position{At: time.Unix(1<<30, 0), ID: OperationID{1}}.Cursor()} {
		f.Add(cursor)
	}
	valid := regexp.MustCompile(`^[\w-]{32}$`).MatchString
	f.Fuzz(func(t *testing.T, cursor string) {
		got, err := ParseCursor(cursor)
		want := strings.NewReplacer("\r", "", "\n", "").Replace(cursor) // base64 decoding ignores line breaks
		if valid(want) && (err != nil || got.Cursor() != want) {
			t.Fatalf("got %q, error %v, want %q", got.Cursor(), err, want)
		}
		if !valid(want) && cursor != "" && ClassOf(err) != ErrInvalid {
			t.Fatalf("got error %v, want invalid", err)
		}
	})
}
