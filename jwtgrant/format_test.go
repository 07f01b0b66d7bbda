package jwtgrant

import (
	"bytes"
	"crypto/ed25519"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestFormatOfKeysAndToken(t *testing.T) {
	var stored []storedKey
	for i, state := range []string{stateSigning, stateNext} {
		key := ed25519.NewKeyFromSeed(bytes.Repeat([]byte{byte(i)}, ed25519.SeedSize))
		jwk := jose.JSONWebKey{Key: key, KeyID: state, Algorithm: string(jose.EdDSA), Use: "sig"}
		stored = append(stored, storedKey{State: state, Since: formattest.Time(), JWK: jwk})
	}
	path := filepath.Join(t.TempDir(), "grants.keys")
	file, err := os.OpenFile(path, os.O_CREATE|os.O_WRONLY, 0o600)
	must.Succeed(t, err)
	must.Succeed(t, writeAndClose(file, stored))
	text, err := os.ReadFile(path)
	must.Succeed(t, err)
	formattest.WantGolden(t, "keys", string(text))

	keys, err := OpenKeys(path)
	must.Succeed(t, err)
	token, err := keys.Sign(t.Context(), driver.SignedGrant{
		Issuer:    "issuer",
		Realm:     "realm",
		ID:        "ticket-42",
		For:       driver.Caller{Principal: "<alicé>"},
		Intent:    formattest.Request().Intent,
		IssuedAt:  formattest.Time(),
		ExpiresAt: formattest.Time().Add(time.Hour),
	})
	must.Succeed(t, err)
	formattest.WantGolden(t, "token", token)
}
