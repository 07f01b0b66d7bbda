package service

import (
	"cmp"
	"fmt"
	"math"
	"net/http"
	"sync"

	"golang.org/x/time/rate"
)

// The limits of one credential, if it has none of its own.
const (
	defaultRate   = 1000 // requests per second
	runningAtOnce = 1000 // requests
)

// quotas bound what each credential can send, so that none of them takes the server from the others.
type quotas struct {
	mu sync.Mutex
	of map[account]*quota
}

// account is whose requests count together. A user with many tokens has one account.
type account struct {
	name, identityProvider, tenant, principal, token string

	owner bool // it is for the calls about tasks that were admitted, which new work must not crowd out [G2]
}

func accountOf(c Credential, token string) account {
	switch {
	case c.Name != "":
		return account{name: c.Name}
	case c.Caller.Principal != "":
		return account{identityProvider: c.Caller.IdentityProvider, tenant: c.Caller.Tenant, principal: c.Caller.Principal}
	}
	hash := HashToken(token)
	return account{token: string(hash[:])}
}

// quota is what one account used.
type quota struct {
	requests, revocations *rate.Limiter
	running               int // guarded by quotas.mu
}

// enter returns the quota for a request, and reports false if too many are running. Call leave afterwards.
func (q *quotas) enter(c Credential, who account) (*quota, bool) {
	perSecond := cmp.Or(c.Rate, defaultRate)
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.of[who]
	if u == nil {
		u = &quota{requests: rate.NewLimiter(rate.Limit(perSecond), perSecond), revocations: rate.NewLimiter(10, 100)}
		q.of[who] = u
	}
	if u.requests.Burst() != perSecond { // the credential was changed
		u.requests.SetLimit(rate.Limit(perSecond))
		u.requests.SetBurst(perSecond)
	}
	u.running++
	return u, u.running <= runningAtOnce
}

func (q *quotas) leave(u *quota) {
	q.mu.Lock()
	defer q.mu.Unlock()
	u.running--
}

// crowded reports whether more than half of an account's requests are in use. Requests that only wait for people must
// leave the rest to those that start actions and report outcomes.
func (q *quotas) crowded(who account) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	u := q.of[who]
	return u != nil && u.running > runningAtOnce/2
}

// forget deletes quotas that are the same as new ones.
func (q *quotas) forget() {
	q.mu.Lock()
	defer q.mu.Unlock()
	for who, u := range q.of {
		if u.running == 0 && unused(u.requests) && unused(u.revocations) {
			delete(q.of, who)
		}
	}
}

func unused(l *rate.Limiter) bool { return l.Tokens() >= float64(l.Burst()) }

// allowed takes one request from a limit, and says in the headers what is left of it.
func allowed(w http.ResponseWriter, name string, l *rate.Limiter) bool {
	ok := l.Allow()
	seconds := func(requests float64) int { return int(math.Ceil(requests / float64(l.Limit()))) }
	left := max(0, l.Tokens())
	burst := float64(l.Burst())
	addRateLimitHeaders(w, name, rateLimit{
		remaining:     int(left),
		resetSeconds:  seconds(burst - left),
		quota:         l.Burst(),
		windowSeconds: seconds(burst),
	})
	return ok
}

// allowNone says in the headers that no request is left for now. It is for a token that can't be checked, and so has no quota.
func allowNone(w http.ResponseWriter) {
	addRateLimitHeaders(w, "requests", rateLimit{resetSeconds: 1, windowSeconds: 1})
}

// rateLimit has the parameters of the RateLimit and RateLimit-Policy headers.
type rateLimit struct{ remaining, resetSeconds, quota, windowSeconds int }

func addRateLimitHeaders(w http.ResponseWriter, name string, l rateLimit) {
	w.Header().Add("RateLimit", fmt.Sprintf("%q;r=%d;t=%d", name, l.remaining, l.resetSeconds))
	w.Header().Add("RateLimit-Policy", fmt.Sprintf("%q;q=%d;w=%d", name, l.quota, l.windowSeconds))
}
