package webhook_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/webhook"
)

// signed is a webhook of a provider, with the secret that signed it.
type signed struct {
	secret, body string
	header       http.Header
	signature    string    // the name of the header with the signature
	at           time.Time // of the signature, if it has a time
}

func mac(secret, text string) []byte {
	m := hmac.New(sha256.New, []byte(secret))
	m.Write([]byte(text))
	return m.Sum(nil)
}

func headers(pairs ...string) http.Header {
	h := http.Header{}
	for i := 0; i < len(pairs); i += 2 {
		h.Set(pairs[i], pairs[i+1])
	}
	return h
}

// examples are from the documentation of GitHub and Standard Webhooks. The documentation of the others has none.
func examples() map[string]signed {
	const at = 1614265330
	return map[string]signed{
		"GitHub": {"It's a Secret to Everybody", "Hello, World!", headers(
			"X-Hub-Signature-256", "sha256=757107ea0eb2509fc211221cce984b8a37570b6d7586c22c46f4379c8b043e17",
		), "X-Hub-Signature-256", time.Time{}},
		"Shopify": {"hush", `{"id":1}`, headers(
			"X-Shopify-Hmac-Sha256", base64.StdEncoding.EncodeToString(mac("hush", `{"id":1}`)),
		), "x-shopify-hmac-sha256", time.Time{}},
		"Standard Webhooks": {"whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw", `{"test": 2432232314}`, headers(
			"webhook-id", "msg_p5jXN8AQM9LWM0D4loKWxJek", "webhook-timestamp", fmt.Sprint(at),
			"webhook-signature", "v1,g0hM9SsE+OTPJTGt/tmIKtSyZlE3uFJELVlNIOLJ1OE=",
		), "webhook-signature", time.Unix(at, 0)},
		"Stripe": {"whsec_test", `{"id":"evt_1"}`, headers("Stripe-Signature", fmt.Sprintf("t=%d,v1=%x,v1=%s,v0=%x",
			at, mac("an older secret", "x"),
			hex.EncodeToString(mac("whsec_test", fmt.Sprint(at)+`.{"id":"evt_1"}`)), "x",
		)), "Stripe-Signature", time.Unix(at, 0)},
	}
}

func TestSignatureVerifiesEachScheme(t *testing.T) {
	const other = "whsec_c2VjcmV0IG9mIGFub3RoZXI="
	for name, s := range examples() {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				want := func(accepted bool, why string, h http.Header, body string, secrets ...string) {
					t.Helper()
					verify, err := webhook.Signature(s.signature, secrets...)
					if err != nil {
						t.Fatal(err)
					}
					err = verify(h, []byte(body))
					if (err == nil) != accepted {
						t.Errorf("%s: got error %v, want accepted %v", why, err, accepted)
					}
					if err != nil && strings.Contains(err.Error(), s.secret) {
						t.Errorf("%s: the error has the secret: %v", why, err)
					}
				}
				if !s.at.IsZero() { // time in a bubble begins in the year 2000
					want(false, "too early", s.header, s.body, s.secret)
					time.Sleep(time.Until(s.at.Add(-4 * time.Minute)))
				}
				want(true, "the provider's", s.header, s.body, s.secret)
				want(true, "the first of two secrets", s.header, s.body, s.secret, other)
				want(true, "the second of two secrets", s.header, s.body, other, s.secret)
				want(false, "another secret", s.header, s.body, other)
				want(false, "another body", s.header, s.body+" ", s.secret)
				want(false, "no header", nil, s.body, s.secret)
				for name := range s.header {
					h := s.header.Clone()
					h.Set(name, "x")
					want(false, "another "+name, h, s.body, s.secret)
				}
				if !s.at.IsZero() {
					time.Sleep(10 * time.Minute)
					want(false, "too late", s.header, s.body, s.secret)
				}
			})
			for _, secrets := range [][]string{nil, {""}, {s.secret, ""}} {
				if _, err := webhook.Signature(s.signature,
					secrets...); driver.ClassOf(err) != driver.ErrMisconfigured {
					t.Errorf("with the secrets %q: got error %v, want misconfigured", secrets, err)
				}
			}
		})
	}
	if _, err := webhook.Signature("", "secret"); driver.ClassOf(err) != driver.ErrMisconfigured {
		t.Errorf("without a header: got error %v, want misconfigured", err)
	}
	if _, err := webhook.Signature("webhook-signature", "not base64"); driver.ClassOf(err) != driver.ErrMisconfigured ||
		strings.Contains(err.Error(), "not base64") {
		t.Errorf("got error %v, want misconfigured, without the secret", err)
	}
}

// Each HMAC allocates, so the number of allocations shows whether there is one for each signature.
func TestBodyIsHashedOnceForAllSignatures(t *testing.T) {
	const signatures = 1000
	now := fmt.Sprint(time.Now().Unix())
	for name, value := range map[string]string{
		"Stripe-Signature":  "t=" + now + strings.Repeat(",v1=00", signatures),
		"Webhook-Signature": strings.Repeat("v1,AAAA ", signatures),
	} {
		verify, err := webhook.Signature(name, "abcd")
		if err != nil {
			t.Fatal(err)
		}
		h := http.Header{name: {value}, "Webhook-Id": {"1"}, "Webhook-Timestamp": {now}}
		if n := testing.AllocsPerRun(5, func() { err = verify(h, []byte("{}")) }); err == nil || n > 2*signatures {
			t.Errorf("%s: %v allocations, error %v", name, n, err)
		}
	}
}

func TestPlainHMACAcceptsAnyOfSeveralSignatures(t *testing.T) {
	const header, body = "X-Mollie-Signature", `{"id":1}`
	verify, err := webhook.Signature(header, "new")
	if err != nil {
		t.Fatal(err)
	}
	right, wrong := fmt.Sprintf("sha256=%x", mac("new", body)), fmt.Sprintf("sha256=%x", mac("old", body))
	for _, values := range [][]string{
		{right, wrong}, {wrong, right}, {"", right}, {wrong}, {""}, {wrong, wrong}, {wrong, "", "sha256="},
	} {
		for _, sent := range [][]string{values, {strings.Join(values, ",")}, {strings.Join(values, ", ")}} {
			if err := verify(http.Header{header: sent}, []byte(body)); (err == nil) != slices.Contains(values, right) {
				t.Errorf("%q: got the error %v", sent, err)
			}
		}
	}
}
