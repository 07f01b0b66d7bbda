package access

import (
	"context"
	"crypto/hkdf"
	"crypto/sha256"
	"log/slog"
	"net/http"

	"github.com/pawl-go/pawl/driver"
)

// Entrance is what the HTTP API shares with the console. C is service.Credential.
type Entrance[C any] struct {
	Gates        Gates
	Log          *slog.Logger
	Authenticate func(ctx context.Context, token string) (C, error)
	Convert      func(C) Credential

	// Enter counts a request for a right, and returns its session. If the credential is over its quota, the session is nil.
	// In both cases, call leave after the request.
	Enter func(w http.ResponseWriter, c C, token, right string) (s *Session, leave func())
}

// ForConsole returns the store's name, and a key for cookies that all instances share.
func (g Gates) ForConsole() (realm string, key []byte, err error) {
	_, scans := g.store.(driver.Scanner)
	if _, approves := g.store.(driver.Approver); !scans || !approves {
		return "", nil, driver.Errorf(driver.ErrMisconfigured, "the console can't read a store of the type %T; implement driver.Scanner and driver.Approver", g.store)
	}
	identity := g.store.Identity()
	key, err = hkdf.Key(sha256.New, identity.TokenKey[:], nil, "pawl console", 32)
	return identity.Realm, key, err
}
