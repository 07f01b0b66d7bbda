package service

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/pawl-go/pawl"
)

func TestQuotaFollowsCredentialAndIsEvictedWhenIdle(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		q := quotas{byAccount: map[account]*quota{}}
		use := func(c Credential, token string) *quota {
			u, _ := q.acquire(c, accountOf(c, token))
			defer q.release(u)
			u.requests.Allow()
			return u
		}
		alice := pawl.Caller{Principal: "alice"}
		first := use(Credential{Caller: alice}, "1")
		if use(Credential{Caller: alice}, "2") != first {
			t.Error("another token of the same caller has another quota")
		}
		if use(Credential{}, "1") == use(Credential{}, "2") {
			t.Error("two tokens without a caller have one quota")
		}
		if use(Credential{Caller: alice, Rate: 5}, "1") != first || first.requests.Burst() != 5 {
			t.Errorf("the new rate is 5, and the quota %d", first.requests.Burst())
		}
		if q.evictIdle(); len(q.byAccount) != 3 {
			t.Errorf("%d of 3 used quotas are kept", len(q.byAccount))
		}
		time.Sleep(time.Minute)
		if q.evictIdle(); len(q.byAccount) != 0 {
			t.Errorf("%d quotas are kept, and all are like new", len(q.byAccount))
		}
	})
}
