package rules

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"log/slog"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
)

// Token is an owner's token. It is a secret, because its holder may act as this owner.
type Token string

// String hides the token, so that no log shows it by accident [S2].
func (Token) String() string { return "owner token" }

// GoString hides the token.
func (t Token) GoString() string { return t.String() }

// LogValue hides the token.
func (t Token) LogValue() slog.Value { return slog.StringValue(t.String()) }

// NewToken returns the token of an owner [O1].
func NewToken(key [32]byte, by Owner) Token {
	b := append([]byte{}, by.ID[:]...)
	b = binary.BigEndian.AppendUint64(b, by.Fence)
	b = binary.BigEndian.AppendUint64(b, uint64(by.Since.UnixMicro()))
	mac := KeyedHash(key, "owner", string(b))
	return Token(base64.RawURLEncoding.EncodeToString(append(b, mac[:]...)))
}

// ParseToken returns the owner that a token names. It needs no row. An invalid token looks like the token
// of an operation that doesn't exist.
func ParseToken(key [32]byte, t Token) (Owner, error) {
	const said = 16 + 8 + 8
	b, err := base64.RawURLEncoding.Strict().DecodeString(string(t))
	if err != nil || strings.ContainsAny(string(t), "\r\n") || len(b) != said+sha256.Size {
		return Owner{}, NotFound()
	}
	if mac := KeyedHash(key, "owner", string(b[:said])); !hmac.Equal(b[said:], mac[:]) {
		return Owner{}, NotFound()
	}
	return Owner{
		ID:    driver.OperationID(b[:16]),
		Fence: binary.BigEndian.Uint64(b[16:]),
		Since: time.UnixMicro(int64(binary.BigEndian.Uint64(b[24:]))).UTC(),
	}, nil
}
