package reasons

import (
	"math/rand/v2"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/google/go-cmp/cmp"
)

// A generator builds random reasons.
type generator struct{ *rand.Rand }

func (g generator) pick(choices ...string) string { return choices[g.IntN(len(choices))] }

func (g generator) cause() Cause { return Cause(g.IntN(int(ToolWithdrawn) + 1)) }

func (g generator) id() string {
	return NormalizeProviderID(g.pick("po_1", "a, b", "x; y", "é", strings.Repeat("7", 100)))
}

// reason returns random facts with the given text.
func (g generator) reason(text string) Reason {
	r := Reason{Cause: g.cause(), Text: text, NeedsCredentials: g.IntN(2) == 0}
	if g.IntN(2) == 0 {
		r.ProviderID = g.id()
	}
	for range g.IntN(3) {
		r.FailedIDs = append(r.FailedIDs, g.id())
	}
	return r
}

// plainText returns a short text without a marker.
func (g generator) plainText() (text string) {
	for range g.IntN(5) {
		text += g.pick("429", " ", ": ", "; ", ", ", "é", "\n", quotePrefix, " (code x)", lastAttemptSeparator)
	}
	return text
}

// hostileText returns markers, parts of markers, and other reasons, at any length.
func (g generator) hostileText() (text string) {
	for range g.IntN(5) {
		part := g.pick(
			formOf(g.cause()).head, credentialsAdvice, failedIDSeparator, providerIDSeparator, g.id(), g.plainText(),
			g.reason(g.plainText()).Encode(), strings.Repeat("é", g.IntN(MaxSize/2)),
		)
		if g.IntN(4) == 0 {
			part = Truncate(part, g.IntN(len(part)+1))
		}
		text += part
	}
	return text
}

func TestParseAndEncodeAreInverses(t *testing.T) {
	g := generator{rand.New(rand.NewPCG(1, 2))}
	for range 3000 {
		r := g.reason(g.plainText())
		if diff := cmp.Diff(r, Parse(r.Encode())); diff != "" {
			t.Fatalf("%q is read as another reason (-want +got):\n%s", r.Encode(), diff)
		}
	}
}

func TestNoTextPassesForAFact(t *testing.T) { // [G7]
	g := generator{rand.New(rand.NewPCG(3, 4))}
	for range 3000 {
		checkEncoding(t, g.reason(g.hostileText()))
	}
}

// checkEncoding checks that r's stored form has r's facts, for Parse and for a store's query, and no others.
func checkEncoding(t *testing.T, r Reason) {
	t.Helper()
	stored := r.Encode()
	got := Parse(stored)
	r.Text = got.Text
	if diff := cmp.Diff(r, got); diff != "" {
		t.Fatalf("%q has other facts (-want +got):\n%s", stored, diff)
	}
	if again := got.Encode(); Parse(again).Text != got.Text {
		t.Fatalf("%q has changed to %q", stored, again)
	}
	if lastAttempt := Parse(got.BeforeHold().Encode()); r.IsHeld() && lastAttempt.Cause != Other {
		t.Fatalf("the last attempt in %q passes for a cause", stored)
	}
	if len(stored) > MaxSize || utf8.ValidString(r.Text) && !utf8.ValidString(stored) {
		t.Fatalf("%q can't be stored", stored)
	}
	prefix, part := AwaitsProviderQuery()
	if isFound := strings.HasPrefix(stored, prefix) || strings.Contains(stored, part); isFound != r.AwaitsProvider() {
		t.Fatalf("a store's query returns %t for %q", isFound, stored)
	}
}

func TestEncodeDropsTheOldestFailedIDs(t *testing.T) {
	oldest, newest := strings.Repeat("a", maxProviderID), strings.Repeat("b", maxProviderID)
	got := Parse(Reason{Text: "x", FailedIDs: []string{oldest, newest}}.Encode())
	if diff := cmp.Diff([]string{newest}, got.FailedIDs); diff != "" {
		t.Errorf("the IDs (-want +got):\n%s", diff)
	}
}

func FuzzParse(f *testing.F) {
	g := generator{rand.New(rand.NewPCG(5, 6))}
	for range 20 {
		f.Add(g.hostileText())
	}
	f.Fuzz(func(t *testing.T, stored string) {
		if r := Parse(stored); len(strings.Join(r.FailedIDs, idSeparator)) <= maxFailedIDs {
			checkEncoding(t, r)
		}
		checkEncoding(t, Reason{Text: stored})
	})
}

func TestReapprovalNamesOnlyItsOwnRequest(t *testing.T) {
	r := Parse(Reapproved("call-1", "the tool timed out"))
	for id, want := range map[string]bool{"call-1": true, "call": false, "call-2": false} {
		if r.IsReapprovedAs(id) != want {
			t.Errorf("for %s, got %v", id, !want)
		}
	}
}
