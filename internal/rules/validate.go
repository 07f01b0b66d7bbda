package rules

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/spelling"
)

// The limits of what callers send.
const (
	MaxID      = 255
	MaxScopes  = 64
	MaxDetails = 16 << 10

	// MaxToolDetails is larger, because a tool call has its content in its arguments, and can't name it by an ID.
	MaxToolDetails = 128 << 10
)

// CheckID reports whether an identifier is valid. what names it in the error.
func CheckID(what, id string) error {
	if id == "" {
		return driver.Errorf(driver.ErrInvalid, "%s is missing", what)
	}
	return CheckOptionalID(what, id)
}

// CheckOptionalID is CheckID for an identifier that can be empty.
func CheckOptionalID(what, id string) error {
	switch {
	case len(id) > MaxID:
		return driver.Errorf(driver.ErrInvalid, "%s has %d bytes; at most %d are allowed", what, len(id), MaxID)
	case !utf8.ValidString(id):
		return driver.Errorf(driver.ErrInvalid, "%s must be valid UTF-8", what)
	}
	for _, r := range id {
		if unicode.IsControl(r) {
			return driver.Errorf(driver.ErrInvalid, "%s must not contain control characters; it has %s", what, spelling.Describe(r))
		}
	}
	return nil
}

// CheckText reports whether a text for people, such as a reason, is valid. what names it in the error.
func CheckText(what, text string) error {
	if len(text) > MaxReason || !utf8.ValidString(text) || slices.Contains([]byte(text), 0) {
		return driver.Errorf(driver.ErrInvalid, "%s must be at most %d bytes of UTF-8 without NUL; it has %d bytes", what, MaxReason, len(text))
	}
	return nil
}

// NormalCaller checks a caller and returns it with sorted scopes in memory of its own.
func NormalCaller(c driver.Caller) (driver.Caller, error) {
	if c.Scopes != nil {
		c.Scopes = slices.Compact(slices.Sorted(slices.Values(c.Scopes)))
	}
	err := cmp.Or(
		CheckID("the caller's principal", c.Principal),
		CheckOptionalID("the caller's tenant", c.Tenant),
		CheckOptionalID("the caller's identity provider", c.IdentityProvider),
		CheckOptionalID("the caller's generation", c.Generation),
	)
	if len(c.Scopes) > MaxScopes {
		err = cmp.Or(err, driver.Errorf(driver.ErrInvalid, "the caller has %d scopes; at most %d are allowed", len(c.Scopes), MaxScopes))
	}
	for _, s := range c.Scopes {
		err = cmp.Or(err, CheckID("a scope", s))
	}
	return c, err
}

// CheckKind reports whether the name of a kind is valid.
func CheckKind(kind string) error {
	allowed := func(r rune) bool {
		return r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '.' || r == '_' || r == '-'
	}
	if kind == "" || len(kind) > 64 || strings.IndexFunc(kind, func(r rune) bool { return !allowed(r) }) >= 0 {
		return driver.Errorf(driver.ErrInvalid, "the kind %s must be 1 to 64 of a-z, 0-9, dot, underscore, and hyphen", Quoted(kind))
	}
	return nil
}

// ParseStatus returns the status with this name.
func ParseStatus(name string) (driver.Status, error) {
	all := []driver.Status{driver.Admitted, driver.Unknown, driver.NeedsReconciliation, driver.Conflict, driver.Failed, driver.Succeeded, driver.Revoked}
	for _, s := range all {
		if s.String() == name {
			return s, nil
		}
	}
	return 0, driver.Errorf(driver.ErrInvalid, "%q is not a status; use one of %v", name, all)
}

// Quoted shortens what a caller sent, for an error.
func Quoted(s string) string {
	if len(s) > 80 {
		s = s[:80] + "…"
	}
	return fmt.Sprintf("%q", s)
}

// ParseID reads the ID of an operation.
func ParseID(s string) (driver.OperationID, error) {
	id, err := uuid.Parse(s)
	if err != nil {
		return id, driver.Errorf(driver.ErrInvalid, "%q is not an operation's ID; it must look like 01234567-89ab-4cde-8f01-23456789abcd", s)
	}
	return id, nil
}

// Named quotes a name that wasn't found, along with what people can't see in it.
func Named(name string) string {
	if flaw := spelling.Flaw(name); flaw != "" {
		return fmt.Sprintf("%s, with %s,", Quoted(name), flaw)
	}
	return Quoted(name)
}

// IsNil reports whether v is nil or holds a nil pointer, which would panic later.
func IsNil(v any) bool {
	r := reflect.ValueOf(v)
	switch r.Kind() {
	case reflect.Invalid:
		return true
	case reflect.Pointer, reflect.Map, reflect.Func, reflect.Interface, reflect.Chan, reflect.Slice:
		return r.IsNil()
	}
	return false
}
