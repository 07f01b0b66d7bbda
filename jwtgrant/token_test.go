package jwtgrant

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/keyset"
)

// The tables below change one thing in a token that is accepted otherwise.
func TestGoodToken(t *testing.T) {
	v, _ := newVerifier(t, publicKey("key-1"))
	wantGrant(t, v, tokenWith(nil), goodGrant())
	got, err := v.Read(tokenWith(nil))
	if diff := cmp.Diff(goodGrant(), got); diff != "" || err != nil {
		t.Errorf("Read differs (-want +got):\n%s, error %v", diff, err)
	}
}

// RFC 7519 allows any JSON number as a time, and Python's time.time() has a fraction.
func TestTimesMayHaveFractions(t *testing.T) {
	v, _ := newVerifier(t, publicKey("key-1"))
	for _, exp := range []string{"1772367300.999", "17723673e2"} {
		wantGrant(t, v, tokenWith(jsonFields{"iat": float64(issuedAt) + 0.5, "exp": json.RawMessage(exp)}), goodGrant())
	}
}

func TestCase_CB7_TimesAndMissingClaims(t *testing.T) {
	v, _ := newVerifier(t, publicKey("key-1"))
	for _, claim := range []string{"iss", "aud", "jti", "sub", "kind", "details", "iat", "exp"} {
		t.Run("no "+claim, func(t *testing.T) { wantError(t, v, tokenWith(jsonFields{claim: nil}), driver.ErrInvalid) })
	}
	for _, exp := range []string{
		"1125899906842624", "4611686018427387904", "9223372036854775808", "1e400", `"infinity"`, `"1772367300"`, "1772367300000",
		"1772366400.5", "0", "-1", "null", "1772366400", "1772366399",
	} {
		t.Run("exp "+exp, func(t *testing.T) {
			wantError(t, v, tokenWith(jsonFields{"exp": json.RawMessage(exp)}), driver.ErrInvalid)
		})
	}
	for name, changes := range map[string]jsonFields{
		"iat in milliseconds":  {"iat": issuedAt * 1000, "exp": issuedAt*1000 + 900},
		"iat in the year 1970": {"iat": 1},
		"nbf after iat":        {"nbf": issuedAt + 1},
	} {
		t.Run(name, func(t *testing.T) { wantError(t, v, tokenWith(changes), driver.ErrInvalid) })
	}
	// The store decides about these: only it knows the time [A4].
	for name, changes := range map[string]jsonFields{
		"nbf at iat": {"nbf": issuedAt}, "expired": {"iat": minUnixTime, "exp": minUnixTime + 1}, "iat in the future": {"iat": maxUnixTime - 1, "exp": maxUnixTime},
	} {
		if _, err := v.Verify(t.Context(), tokenWith(changes)); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestCase_CB9_InvalidHeader(t *testing.T) {
	v, _ := newVerifier(t, publicKey("key-1"))
	claims := goodClaims().with(nil)
	hs256 := encode(goodHeader().with(jsonFields{"alg": "HS256"})) + "." + encode(claims)
	mac := hmac.New(sha256.New, testKey("key-1")[32:]) // the public key as the secret
	mac.Write([]byte(hs256))
	wantError(t, v, hs256+"."+encode(string(mac.Sum(nil))), driver.ErrInvalid)
	wantError(t, v, encode(goodHeader().with(jsonFields{"alg": "none"}))+"."+encode(claims)+".", driver.ErrInvalid)
	for name, changes := range map[string]jsonFields{
		"alg none, but signed":  {"alg": "none"},
		"no alg":                {"alg": nil},
		"typ of other JWTs":     {"typ": "JWT"},
		"typ in capitals":       {"typ": "PAWL-GRANT+JWT"},
		"no typ":                {"typ": nil},
		"crit":                  {"crit": []string{"exp"}},
		"crit and b64":          {"crit": []string{"b64"}, "b64": true},
		"b64":                   {"b64": false},
		"a key of its own":      {"jwk": publicKey("key-1")},
		"a key's URL":           {"jku": otherIssuer},
		"a certificate":         {"x5c": []string{"AAAA"}},
		"a certificate's URL":   {"x5u": otherIssuer},
		"a critical thumbprint": {"x5t": "AAAA", "crit": []string{"x5t"}},
		"kid a number":          {"kid": 1},
	} {
		t.Run(name, func(t *testing.T) {
			wantError(t, v, forge("key-1", goodHeader().with(changes), claims), driver.ErrInvalid)
		})
	}
	t.Run("unknown kid", func(t *testing.T) {
		wantError(t, v, forge("key-1", goodHeader().with(jsonFields{"kid": "key-2"}), claims), driver.ErrRefused)
	})
	t.Run("algorithm of another key type", func(t *testing.T) {
		wantError(t, v, forge("key-1", goodHeader().with(jsonFields{"alg": "ES256"}), claims), driver.ErrRefused)
	})
}

func TestThumbprintsAreIgnored(t *testing.T) {
	v, _ := newVerifier(t, publicKey("key-1"))
	claims := goodClaims().with(nil)
	header := goodHeader().with(jsonFields{"x5t": "not the key's", "x5t#S256": "neither"})
	if _, err := v.Verify(t.Context(), forge("key-1", header, claims)); err != nil {
		t.Error(err)
	}
	wantError(t, v, forge("key-2", header, claims), driver.ErrRefused)
}

func TestInvalidClaims(t *testing.T) {
	v, _ := newVerifier(t, publicKey("key-1"))
	for name, changes := range map[string]jsonFields{
		"C-B9 two audiences":         {"aud": []string{realm, "billing-us"}},
		"C-B9 one audience twice":    {"aud": []string{realm, realm}},
		"no audience":                {"aud": []string{}},
		"an audience in two lists":   {"aud": [][]string{{realm}}},
		"bound to a key":             {"cnf": jsonFields{"jkt": "x"}},
		"an unknown claim":           {"Tenant": "acme"},
		"empty principal":            {"sub": ""},
		"C-B5 control character":     {"jti": "a\nb"},
		"C-B5 NUL":                   {"tenant": "a\x00b"},
		"C-B6 256 bytes":             {"jti": strings.Repeat("é", 128)},
		"a space in the kind":        {"kind": "credit create"},
		"a kind of 65 bytes":         {"kind": strings.Repeat("k", 65)},
		"details are text":           {"details": "{}"},
		"C-B12 amount is rounded":    {"details": json.RawMessage(`{"amount":9007199254740993}`)},
		"C-B12 a member twice":       {"details": json.RawMessage(`{"amount":1,"amount":2}`)},
		"details of more than 16 kB": {"details": jsonFields{"a": strings.Repeat("a", maxDetailsSize)}},
	} {
		t.Run(name, func(t *testing.T) { wantError(t, v, tokenWith(changes), driver.ErrInvalid) })
	}
	twice := strings.Replace(goodClaims().with(nil), `"jti"`, `"jti":"ticket-41","jti"`, 1)
	t.Run("a claim twice", func(t *testing.T) {
		wantError(t, v, forge("key-1", goodHeader().with(nil), twice), driver.ErrInvalid)
	})
	t.Run("255 bytes", func(t *testing.T) {
		want := goodGrant()
		want.ID = strings.Repeat("j", 255)
		wantGrant(t, v, tokenWith(jsonFields{"jti": want.ID}), want)
	})
}

func TestInvalidText(t *testing.T) {
	v, _ := newVerifier(t, publicKey("key-1"))
	good := tokenWith(nil)
	parts := strings.Split(good, ".")
	for name, token := range map[string]string{
		"empty": "", "one part": parts[0], "two parts": parts[0] + "." + parts[1], "four parts": good + ".",
		"padding":          parts[0] + "=." + parts[1] + "." + parts[2],
		"JSON":             `{"protected":"` + parts[0] + `","payload":"` + parts[1] + `","signature":"` + parts[2] + `"}`,
		"1 MB":             strings.Repeat("a", 1<<20),
		"a long signature": parts[0] + "." + parts[1] + "." + strings.Repeat("A", keyset.MaxToken),
	} {
		t.Run(name, func(t *testing.T) { wantError(t, v, token, driver.ErrInvalid) })
	}
}

func TestCase_CB10_OtherSpellings(t *testing.T) {
	v, _ := newVerifier(t, publicKey("key-1"))
	claims := goodClaims().with(nil)
	for name, token := range map[string]string{
		"order of the header":        forge("key-1", `{ "typ":"pawl-grant+jwt", "kid":"key-1", "alg":"EdDSA" }`, claims),
		"typ as a media type":        forge("key-1", goodHeader().with(jsonFields{"typ": "application/" + tokenType}), claims),
		"order of the claims":        forge("key-1", goodHeader().with(nil), ` {"sub":"alice", `+strings.Replace(claims[1:], `"sub":"alice",`, "", 1)),
		"escapes":                    forge("key-1", goodHeader().with(nil), strings.Replace(claims, `"jti":"t`, `"\u006ati":"\u0074`, 1)),
		"the audience in a list":     tokenWith(jsonFields{"aud": []string{realm}}),
		"C-B11 order of the details": tokenWith(jsonFields{"details": json.RawMessage(`{"amount":"\u003250.00", "account":"A-1187"}`)}),
	} {
		t.Run(name, func(t *testing.T) { wantGrant(t, v, token, goodGrant()) })
	}
}

// TestCase_CA5_SignedAgain has tokens that an issuer signed again under the same ID. They name the same
// grant, so the store finds the same row [A5]. C-F18: the other intent shows.
func TestCase_CA5_SignedAgain(t *testing.T) {
	v, _ := newVerifier(t, publicKey("key-1"))
	later := goodGrant()
	later.IssuedAt, later.ExpiresAt = later.IssuedAt.Add(10e9), later.ExpiresAt.Add(10e9)
	wantGrant(t, v, tokenWith(jsonFields{"iat": issuedAt + 10, "exp": issuedAt + 910}), later)
	other := goodGrant()
	other.Intent.Details = `{"account":"A-1187","amount":"999.00"}`
	wantGrant(t, v, tokenWith(jsonFields{"details": json.RawMessage(other.Intent.Details)}), other)
}

// TestTokensOfAnotherLibrary verifies tokens of npm's jose.
func TestTokensOfAnotherLibrary(t *testing.T) {
	var vectors struct {
		JWKS   json.RawMessage
		Tokens map[string]string
	}
	raw, err := os.ReadFile("testdata/jose.json")
	if err == nil {
		err = json.Unmarshal(raw, &vectors)
	}
	if err != nil || len(vectors.Tokens) != 4 {
		t.Fatalf("got %d tokens, error %v, want 4", len(vectors.Tokens), err)
	}
	v, path := newVerifier(t)
	if err := os.WriteFile(path, vectors.JWKS, 0o600); err != nil {
		t.Fatal(err)
	}
	for algorithm, token := range vectors.Tokens {
		want := goodGrant()
		want.ID, want.For.IdentityProvider, want.Intent.Details = algorithm, "",
			`{"amount":"250.00","to":"Café <&> Zürich"}`
		wantGrant(t, v, token, want)
	}
}

// FuzzClaims signs any header and claims. Whatever is accepted can be signed again, and is then the same
// grant.
func FuzzClaims(f *testing.F) {
	f.Add(goodHeader().with(nil), goodClaims().with(nil))
	f.Add(goodHeader().with(jsonFields{"crit": []string{"b64"}}), goodClaims().with(jsonFields{
		"aud": []string{realm}, "nbf": issuedAt,
	}))
	keys := openKeys(f)
	f.Fuzz(func(t *testing.T, header, claims string) {
		got, err := (*Verifier)(nil).Read(forge("key-1", header, claims))
		if err != nil {
			if driver.ClassOf(err) != driver.ErrInvalid {
				t.Fatalf("got error %v, want invalid", err)
			}
			return
		}
		token, err := keys.Sign(t.Context(), got)
		if err != nil {
			t.Fatalf("an accepted grant can't be signed: %v", err)
		}
		if again, err := (*Verifier)(nil).Read(token); err != nil || !cmp.Equal(got, again) {
			t.Fatalf("signed again, the grant differs: %s, error %v", cmp.Diff(got, again), err)
		}
	})
}
