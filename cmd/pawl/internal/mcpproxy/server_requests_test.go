package mcpproxy

import (
	"cmp"
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestToolCallWaitsForTheFirstRootsRequest(t *testing.T) {
	roots := []byte(`{"roots":[{"uri":"file:///project"}]}`)
	for name, c := range map[string]struct {
		roots                       []byte
		requestAfter, timeout, want time.Duration
	}{
		"there are no roots":       {},
		"they are requested":       {roots: roots, requestAfter: time.Second, want: time.Second + rootsSettleDelay},
		"they are never requested": {roots: roots, want: rootsRequestWait},
		"the call times out":       {roots: roots, timeout: time.Second, want: time.Second},
	} {
		synctest.Test(t, func(t *testing.T) {
			ctx, cancel := context.WithTimeout(t.Context(), cmp.Or(c.timeout, time.Minute))
			defer cancel()
			reqs, start := &serverRequests{roots: c.roots}, time.Now()
			reqs.expectRootsRequest()
			if c.requestAfter > 0 {
				time.AfterFunc(c.requestAfter, func() {
					id, _ := reqs.add(message{ID: []byte("1"), Method: "roots/list"})
					reqs.complete(message{ID: id, Result: roots})
				})
			}
			ready := reqs.awaitRoots(ctx)
			if waited := time.Since(start); ready != (c.timeout == 0) || (waited-c.want).Abs() > pollInterval {
				t.Errorf("%s: awaitRoots returned %v after %v, want a wait of %v", name, ready, waited, c.want)
			}
		})
	}
}
