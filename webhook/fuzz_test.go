package webhook_test

import (
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl/webhook"
)

// FuzzStripeSignature checks that a signature is valid only for its own body and secret, and within five minutes of its
// timestamp, whatever else the header contains.
func FuzzStripeSignature(f *testing.F) {
	s := examples()["Stripe"]
	for _, age := range []int32{0, 300, 301, -300, -301} {
		f.Add(s.header.Get(s.signature), s.body, s.body+" ", age)
	}
	verify, err := webhook.Signature(s.signature, s.secret)
	if err != nil {
		f.Fatal(err)
	}
	f.Fuzz(func(t *testing.T, extra, body, otherBody string, age int32) {
		synctest.Test(t, func(t *testing.T) { // stops the clock
			want := func(accepted bool, header, body string) {
				if err := verify(headers(s.signature, header), []byte(body)); (err == nil) != accepted {
					t.Fatalf("%q for %q: got error %v, want accepted %v", header, body, err, accepted)
				}
			}
			now := time.Now().Unix()
			at, fresh := now-int64(age), -300 <= age && age <= 300
			sign := func(secret string) string {
				return fmt.Sprintf("t=%d,v1=%x", at, mac(secret, fmt.Sprintf("%d.%s", at, body)))
			}
			want(fresh, extra+","+sign(s.secret), body)
			want(age == 0, fmt.Sprintf("%s,%s,t=%d", sign(s.secret), extra, now), body) // a replay with a new timestamp
			want(false, sign("another secret")+extra, body)
			if otherBody != body {
				want(false, sign(s.secret)+extra, otherBody)
			}
		})
	})
}
