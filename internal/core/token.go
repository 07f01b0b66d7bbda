package core

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"log/slog"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// A Token is a bearer token that lets a worker act as the owner of one operation. It must be kept secret.
type Token string

// String hides the token in formatted output [S2]. JSON encoding still reveals it.
func (Token) String() string { return "owner token" }

// GoString hides the token.
func (t Token) GoString() string { return t.String() }

// LogValue hides the token.
func (t Token) LogValue() slog.Value { return slog.StringValue(t.String()) }

// NewToken returns the token for owner [O1]. It is the base64url encoding of the operation ID, the fencing token, the
// ownership's start time, and an HMAC of those three.
func NewToken(key [32]byte, owner rules.Owner) Token {
	b := append([]byte{}, owner.ID[:]...)
	b = binary.BigEndian.AppendUint64(b, owner.Fence)
	b = binary.BigEndian.AppendUint64(b, uint64(owner.Since.UnixMicro()))
	mac := rules.KeyedHash(key, "owner", string(b))
	return Token(base64.RawURLEncoding.EncodeToString(append(b, mac[:]...)))
}

// ParseToken verifies a token's HMAC and returns its owner. It doesn't read the store, so that owner may since have
// been replaced. An invalid token gets the same error as an operation that doesn't exist.
func ParseToken(key [32]byte, t Token) (rules.Owner, error) {
	const payloadSize = 16 + 8 + 8 // operation ID, fencing token, start time
	b, err := base64.RawURLEncoding.Strict().DecodeString(string(t))
	// The decoder skips line breaks even in strict mode, so reject them here.
	if err != nil || strings.ContainsAny(string(t), "\r\n") || len(b) != payloadSize+sha256.Size {
		return rules.Owner{}, rules.NotFound()
	}
	if mac := rules.KeyedHash(key, "owner", string(b[:payloadSize])); !hmac.Equal(b[payloadSize:], mac[:]) {
		return rules.Owner{}, rules.NotFound()
	}
	return rules.Owner{
		ID:    driver.OperationID(b[:16]),
		Fence: binary.BigEndian.Uint64(b[16:]),
		Since: time.UnixMicro(int64(binary.BigEndian.Uint64(b[24:]))).UTC(),
	}, nil
}
