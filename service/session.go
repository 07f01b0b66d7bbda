package service

import (
	"context"
	"net/http"

	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/core"
)

// A sharedBackend gives the console an API's authentication, rate limits, and store access. API embeds it as a
// core.Opaque value, which only Pawl's own packages can unwrap, so it isn't part of the public interface.
type sharedBackend = core.Opaque[access.ConsoleBackend[Credential]]

func (a *API) newSharedBackend() sharedBackend {
	return core.Wrap(access.ConsoleBackend[Credential]{
		Gates:        a.gates,
		Log:          a.log,
		Authenticate: a.authenticate,
		Convert:      Credential.toAccess,
		BeginRequest: a.openSession,
	})
}

// openSession implements access.ConsoleBackend.BeginRequest.
func (a *API) openSession(
	ctx context.Context, w http.ResponseWriter, c Credential, token, right string,
) (s *access.Session, release func()) {
	return a.openSessionAs(ctx, w, c, accountOf(c, token), right)
}

// openSessionAs counts a request against acct's rate and concurrency limits, and returns a session that enforces c's
// permissions. The session is nil if a limit is exceeded. In either case, call release when the request ends.
//
// The route's permission (right) isn't checked here. It only selects the additional rate limit for revocations.
func (a *API) openSessionAs(
	ctx context.Context, w http.ResponseWriter, c Credential, acct account, right string,
) (s *access.Session, release func()) {
	quota, ok := a.quotas.acquire(c, acct)
	ok = takeToken(w, "requests", quota.requests) && ok
	if right == access.Revoke { // [R4]
		ok = takeToken(w, "revocations", quota.revocations) && ok
	}
	if ok {
		s = a.gates.For(ctx).NewSession(c.toAccess())
	}
	return s, func() { a.quotas.release(quota) }
}
