package jwtgrant

import (
	"encoding/base64"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
)

// FuzzToken checks that a verifier accepts only the one token that the trusted key signed. It compares decoded parts,
// because base64 decoding ignores line breaks and unused trailing bits.
func FuzzToken(f *testing.F) {
	genuine := tokenWith(nil)
	f.Add(genuine)
	f.Add(forge("key-2", goodHeader().with(nil), goodClaims().with(nil)))
	f.Add(encode(goodHeader().with(jsonFields{"alg": "none"})) + "." + encode(goodClaims().with(nil)) + ".")
	v, _ := newVerifier(f, publicKey("key-1"))
	samePart := func(got, want string) bool {
		raw, err := base64.RawURLEncoding.DecodeString(got)
		return err == nil && encode(string(raw)) == want
	}
	f.Fuzz(func(t *testing.T, token string) {
		if slices.EqualFunc(strings.Split(token, "."), strings.Split(genuine, "."), samePart) {
			wantGrant(t, v, token, goodGrant())
			return
		}
		got, err := v.Verify(t.Context(), token)
		class := driver.ClassOf(err)
		if class != driver.ErrInvalid && class != driver.ErrRefused || !reflect.ValueOf(got).IsZero() {
			t.Fatalf("got %+v, error %v, want ErrInvalid or ErrRefused, and no grant", got, err)
		}
	})
}
