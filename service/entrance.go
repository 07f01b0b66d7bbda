package service

import (
	"net/http"

	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/core"
)

// entrance lets the console use the credentials and quotas of an API.
type entrance = core.Sealed[access.Entrance[Credential]]

func (a *API) newEntrance() entrance {
	return core.Seal(access.Entrance[Credential]{
		Gates:        a.gates,
		Log:          a.log,
		Authenticate: a.authenticate,
		Convert:      Credential.access,
		Enter:        a.enter,
	})
}

// enter is access.Entrance.Enter.
func (a *API) enter(w http.ResponseWriter, c Credential, token, right string) (s *access.Session, leave func()) {
	return a.enterAs(w, c, accountOf(c, token), right)
}

func (a *API) enterAs(w http.ResponseWriter, c Credential, who account, right string) (s *access.Session, leave func()) {
	quota, ok := a.quotas.enter(c, who)
	ok = allowed(w, "requests", quota.requests) && ok
	if right == access.Revoke { // [R4]
		ok = allowed(w, "revocations", quota.revocations) && ok
	}
	if ok {
		s = a.gates.As(c.access())
	}
	return s, func() { a.quotas.leave(quota) }
}
