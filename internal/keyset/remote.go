package keyset

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/secret"
	"github.com/pawl-go/pawl/internal/text/lookalike"
)

const (
	maxSetSize       = 1 << 20
	refreshAfter     = 5 * time.Minute // age at which a lookup refreshes the cached set
	maxCacheAge      = 24 * time.Hour  // age at which the set is no longer used, if refreshes keep failing
	minFetchInterval = 5 * time.Second // keeps tokens with unknown key IDs from flooding the issuer
	fetchTimeout     = 10 * time.Second
)

// A remoteKeySet fetches a JWK set from a URL and caches it. It has no background goroutine: a lookup fetches the set
// if the cache is stale or lacks the requested key.
//
// Only one fetch runs at a time. Meanwhile, lookups of cached keys return immediately, and other lookups wait and share
// the fetch's result. A failed fetch keeps the cached set, so known keys stay valid during a short outage.
type remoteKeySet struct {
	address   string
	client    *http.Client  // created lazily, because the application may set http.DefaultTransport after Open
	fetchLock chan struct{} // a mutex with cancelable waiting; guards client and writes to cache
	cache     atomic.Pointer[cacheState]
}

// A cacheState is an immutable snapshot of the last valid key set and the last fetch attempt.
type cacheState struct {
	set         jose.JSONWebKeySet
	fetchedAt   time.Time // start of the fetch that returned set
	lastAttempt time.Time // end of the last fetch, whether or not it succeeded
	err         error     // error of the last fetch
}

func newRemoteKeySet(address string) *remoteKeySet {
	k := &remoteKeySet{address: address, fetchLock: make(chan struct{}, 1)}
	k.cache.Store(&cacheState{})
	return k
}

// lookUpKeys returns the cached keys with the given ID, or nil if the set has reached maxCacheAge.
func (c *cacheState) lookUpKeys(id string) []jose.JSONWebKey {
	if time.Since(c.fetchedAt) >= maxCacheAge {
		return nil
	}
	return selectKeys(c.set, id)
}

// find implements [Source]. It reports that a key doesn't exist only after its own successful fetch. If the fetch fails
// or is rate limited, an unknown key causes an error, so that the caller can retry.
func (r *remoteKeySet) find(ctx context.Context, id string) ([]jose.JSONWebKey, error) {
	state := r.cache.Load()
	keys := state.lookUpKeys(id)
	if keys != nil && time.Since(state.fetchedAt) < refreshAfter {
		return keys, nil
	}
	select {
	case r.fetchLock <- struct{}{}:
	default: // another lookup holds the lock; wait only if the key isn't cached
		if keys != nil {
			return keys, nil
		}
		select {
		case r.fetchLock <- struct{}{}:
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	defer func() { <-r.fetchLock }()
	state = r.cache.Load()
	canFetch := time.Since(state.lastAttempt) >= minFetchInterval
	if canFetch {
		state = r.refresh(ctx, *state)
		r.cache.Store(state)
	}
	keys = state.lookUpKeys(id)
	if keys == nil && (state.err != nil || !canFetch) { // the issuer may have added the key since the last fetch
		return nil, cmp.Or(state.err, fmt.Errorf("the URL was read a moment ago and had no key %.80q", id))
	}
	return keys, nil
}

// refresh fetches the set and returns the new cache state, which keeps the old set if the fetch fails. It ignores the
// cancellation of ctx, because clients that disconnect could otherwise prevent every refresh.
func (r *remoteKeySet) refresh(ctx context.Context, state cacheState) *cacheState {
	ctx, cancel := context.WithTimeout(context.WithoutCancel(ctx), fetchTimeout)
	defer cancel()
	sent := time.Now()
	raw, err := r.fetch(ctx)
	if err == nil {
		var set jose.JSONWebKeySet
		if set, err = parseKeySet(raw); err == nil {
			state.set, state.fetchedAt = set, sent
		}
	}
	// Record the end of the fetch, so that lookups that waited for a slow one don't each start another.
	state.lastAttempt, state.err = time.Now(), err
	return &state
}

// Probe fetches the JWK set at a URL that [Open] accepts, and returns why it can't be used. It ends with ctx.
func Probe(ctx context.Context, address string) error {
	r := newRemoteKeySet(address)
	raw, err := r.fetch(ctx)
	if r.client != nil {
		r.client.CloseIdleConnections()
	}
	if err != nil {
		return err
	}
	_, err = parseKeySet(raw)
	return err
}

// fetch downloads the set, without following redirects. The caller must hold fetchLock.
func (r *remoteKeySet) fetch(ctx context.Context) ([]byte, error) {
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, r.address, nil)
	if err != nil {
		return nil, err
	}
	if r.client == nil {
		r.client = httpclient.New()
		r.client.CheckRedirect = httpclient.NoRedirect
	}
	response, err := r.client.Do(request)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, secret.AuthorityHint(err))
	}
	defer response.Body.Close()
	if response.StatusCode != http.StatusOK {
		return nil, fmt.Errorf("the JWK set's URL responded with %s%s", response.Status, lookalike.Hint(r.address))
	}
	raw, err := io.ReadAll(io.LimitReader(response.Body, maxSetSize+1))
	if len(raw) > maxSetSize {
		return nil, fmt.Errorf("the JWK set has more than %d bytes", maxSetSize)
	}
	return raw, err
}
