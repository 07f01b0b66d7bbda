package driver

import (
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"
	"unicode"

	"github.com/google/uuid"
)

// AdminLogger is a Store that records what operators change. Each of these calls writes one [AdminEntry], in the same atomic
// write as its change:
//
//   - Erase, unless it refuses, or the operation is erased already.
//   - Release, if the kind was guarded.
//   - RaiseEpoch.
//   - The call that changes the timings that all instances agree on, if the store has one.
//
// If the store lacks the table for entries, these calls work all the same, and log a warning.
//
// Purge deletes an entry after RetainOperations, but never before [MinAdminLogRetention]. Its report doesn't count entries.
type AdminLogger interface {
	// AdminLog lists entries, in the order of [Position]. If the store lacks their table, the error is ErrMisconfigured.
	AdminLog(ctx context.Context, f AdminFilter) (Page[AdminEntry], error)
}

// MinAdminLogRetention covers a yearly audit. No setting lowers it, because the change of that setting could then delete its own entry.
const MinAdminLogRetention = 400 * 24 * time.Hour

// AdminEntry is one change by an operator. Create it with [NewAdminEntry].
type AdminEntry struct {
	Position        // the store's time of the change, and a random ID
	Type     string // "erase", "release", "invalidate-grants", or "change-timings"
	By       string // empty if the context names no actor

	Operation  OperationID // that was erased
	Kind       string      // of that operation, or the kind that was released
	TenantHash string      // [Identity.HashTenant] of that operation's tenant, which the entry must not keep
	Change     string      // the timings before and after, for people; at most 1 KiB
}

// AdminFilter selects entries. Fields that are nil select all. An empty list that isn't nil selects nothing.
type AdminFilter struct {
	Kinds        []string
	TenantHashes []string
	Cursor       string
	Limit        int // 1 to 1000; the default is 100
}

type actorKey struct{}

// WithActor returns a context whose changes [NewAdminEntry] attributes to a name. No name is refused, because a change can be
// urgent: control characters and invalid UTF-8 are replaced, and the name is cut to 255 bytes.
func WithActor(ctx context.Context, name string) context.Context {
	name = strings.Map(func(r rune) rune {
		if unicode.IsControl(r) {
			return unicode.ReplacementChar
		}
		return r
	}, name)
	return context.WithValue(ctx, actorKey{}, strings.ToValidUTF8(name[:min(len(name), 255)], ""))
}

// NewAdminEntry returns an entry with a new ID, and with the actor of ctx. The store sets At.
func NewAdminEntry(ctx context.Context, entryType string) AdminEntry {
	by, _ := ctx.Value(actorKey{}).(string)
	return AdminEntry{Position: Position{ID: uuid.New()}, Type: entryType, By: by}
}

// HashTenant returns a keyed hash by which a store selects a tenant's entries. The empty tenant has one too.
func (i Identity) HashTenant(tenant string) string {
	mac := hmac.New(sha256.New, i.Secret[:])
	mac.Write([]byte("tenant of an admin entry " + tenant)) // stored entries depend on this text
	return hex.EncodeToString(mac.Sum(nil)[:16])
}
