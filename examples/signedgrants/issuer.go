package main

import (
	"crypto/ed25519"
	"encoding/json"
	"os"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

const issuerName = "https://approvals.example"

// An issuer stands for your approval service. It uses an ordinary JWT library, and neither Pawl nor its store.
type issuer struct{ signer jose.Signer }

// newIssuer generates a signing key, and writes its public half to a file, as a JWK set.
func newIssuer(publicKeysPath string) issuer {
	_, private, err := ed25519.GenerateKey(nil)
	check(err)
	key := jose.JSONWebKey{Key: private, KeyID: "key-1"}
	publicKeys := must(json.Marshal(jose.JSONWebKeySet{Keys: []jose.JSONWebKey{key.Public()}}))
	check(os.WriteFile(publicKeysPath, publicKeys, 0o644))

	header := new(jose.SignerOptions).WithType("pawl-grant+jwt")
	return issuer{signer: must(jose.NewSigner(jose.SigningKey{Algorithm: jose.EdDSA, Key: key}, header))}
}

// sign returns a JWT that lets one user create one credit within 15 minutes.
func (i issuer) sign(id, user, amount string) string {
	now := time.Now()
	claims := map[string]any{
		"iss":     issuerName,
		"aud":     realm,
		"jti":     id, // identifies the grant, so never reuse it for another one
		"sub":     user,
		"kind":    "credit.create",
		"details": map[string]string{"account": "A-1187", "amount": amount},
		"iat":     now.Unix(),
		"exp":     now.Add(15 * time.Minute).Unix(),
	}
	return must(jwt.Signed(i.signer).Claims(claims).Serialize())
}
