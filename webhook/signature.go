package webhook

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	standard "github.com/standard-webhooks/standard-webhooks/libraries/go"

	"github.com/pawl-go/pawl/driver"
)

// tolerance is how old a signature with a time may be, and how far the clocks may differ.
const tolerance = 5 * time.Minute

// Verifier returns nil if the provider signed the body. You can write one for any other form of signature. Its error
// is logged.
type Verifier func(h http.Header, body []byte) error

// Signature returns a verifier for the form of signature that providers send in this header:
//   - webhook-signature: that of Standard Webhooks. A secret is text in base64, usually after whsec_ or v1,whsec_.
//   - svix-signature: the same, with the headers svix-id and svix-timestamp.
//   - Stripe-Signature: that of Stripe.
//   - any other, such as GitHub's X-Hub-Signature-256 or Shopify's X-Shopify-Hmac-Sha256: the HMAC-SHA-256 of the body, in
//     hexadecimal or base64, with or without sha256= before it.
//
// While you replace a secret, pass both. If there is none, or if one can't be used, the error is ErrMisconfigured.
func Signature(header string, secrets ...string) (Verifier, error) {
	if header == "" || len(secrets) == 0 || slices.Contains(secrets, "") {
		return nil, driver.Errorf(driver.ErrMisconfigured, "a webhook needs the header of its signature, and a secret; copy both from the provider's settings")
	}
	var verifiers []Verifier
	for _, secret := range secrets {
		switch http.CanonicalHeaderKey(header) {
		case "Webhook-Signature", "Svix-Signature":
			w, err := standardSecret(secret)
			if err != nil { // its text can quote the secret
				return nil, driver.Errorf(driver.ErrMisconfigured, "a secret of Standard Webhooks must be text in base64, such as whsec_…; copy it again")
			}
			verifiers = append(verifiers, func(h http.Header, body []byte) error { return w.Verify(body, standardHeaders(h, header)) })
		case "Stripe-Signature":
			verifiers = append(verifiers, func(h http.Header, body []byte) error { return stripe(secret, h.Get(header), body) })
		default:
			verifiers = append(verifiers, func(h http.Header, body []byte) error {
				return equal(secret, string(body), strings.TrimPrefix(h.Get(header), "sha256="))
			})
		}
	}
	return func(h http.Header, body []byte) (err error) {
		for _, verify := range verifiers {
			if err = verify(h, body); err == nil {
				return nil
			}
		}
		return err
	}, nil
}

// standardSecret reads a secret of Standard Webhooks. Some providers show it with the signature's version in front.
func standardSecret(secret string) (*standard.Webhook, error) {
	return standard.NewWebhook(strings.TrimPrefix(secret, "v1,"))
}

// standardHeaders returns a signature's three headers under the names of Standard Webhooks.
func standardHeaders(h http.Header, signatureHeader string) http.Header {
	prefix, _, _ := strings.Cut(signatureHeader, "-")
	renamed := http.Header{}
	for _, name := range []string{"-id", "-timestamp", "-signature"} {
		renamed.Set("webhook"+name, h.Get(prefix+name))
	}
	return renamed
}

// stripe verifies a signature such as t=1614265330,v1=5257a8…, which covers the time and the body.
func stripe(secret, signature string, body []byte) error {
	var at string
	var signatures []string
	for part := range strings.SplitSeq(signature, ",") {
		switch name, value, _ := strings.Cut(strings.TrimSpace(part), "="); name {
		case "t":
			at = value
		case "v1":
			signatures = append(signatures, value)
		}
	}
	seconds, err := strconv.ParseInt(at, 10, 64)
	if age := time.Since(time.Unix(seconds, 0)); err != nil || age.Abs() > tolerance {
		return errors.New("it must have a time within five minutes; check the clock")
	}
	for _, s := range signatures {
		if equal(secret, at+"."+string(body), s) == nil {
			return nil
		}
	}
	return errNoMatch
}

var errNoMatch = errors.New("it doesn't match; check the secret")

// equal returns nil if the signature is the HMAC of the text.
func equal(secret, text, signature string) error {
	got, err := hex.DecodeString(signature)
	if err != nil {
		got, _ = base64.StdEncoding.DecodeString(signature)
	}
	mac := hmac.New(sha256.New, []byte(secret))
	fmt.Fprint(mac, text)
	if !hmac.Equal(got, mac.Sum(nil)) {
		return errNoMatch
	}
	return nil
}
