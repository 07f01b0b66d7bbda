package rules_test

import (
	"crypto/hmac"
	"crypto/sha256"
	"encoding/binary"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

func TestCase_CB1_CB2_DifferentRequestsHaveDifferentIDs(t *testing.T) { // [A2, A5]
	grant := func(issuer, namespace, name string) driver.Use {
		return driver.Use{Issuer: issuer, Namespace: namespace, Name: name}
	}
	key := func(name string) driver.Use { return driver.Use{Name: name} }
	seen := map[driver.OperationID]int{}
	for i, r := range []struct {
		use    driver.Use
		caller driver.Caller
	}{
		{grant("ab", "c", "d"), driver.Caller{}},
		{grant("a", "bc", "d"), driver.Caller{}},
		{grant("a", "b", "cd"), driver.Caller{}},
		{grant("ab", "", "cd"), driver.Caller{}},
		{grant("abcd", "", "x"), driver.Caller{}},
		{grant("x", "", "Ticket"), driver.Caller{}},
		{grant("x", "", "ticket"), driver.Caller{}},
		{grant("x", "", "ticket "), driver.Caller{}},
		{grant("x", "", "é"), driver.Caller{}},
		{grant("x", "", "e\u0301"), driver.Caller{}},
		{key("ab"), driver.Caller{Principal: "c"}},
		{key("b"), driver.Caller{Principal: "ca"}},
		{key("ab"), driver.Caller{Tenant: "c"}},
		{key("ab"), driver.Caller{IdentityProvider: "c"}},
		{key("x"), driver.Caller{Tenant: "a", Principal: "b"}},
		{key("x"), driver.Caller{Tenant: "a/b"}},
	} {
		id := rules.OperationID([32]byte{1}, r.use, r.caller)
		if before, ok := seen[id]; ok {
			t.Errorf("requests %d and %d have the same ID", before, i)
		}
		seen[id] = i
		if again := rules.OperationID([32]byte{1}, r.use, r.caller); again != id || id.Version() != 4 {
			t.Errorf("request %d has the IDs %s and %s, want one of version 4", i, id, again)
		}
		if rules.OperationID([32]byte{2}, r.use, r.caller) == id {
			t.Errorf("request %d has the same ID in another store", i)
		}
	}
	if a, b := grant("x", "", "t"), (driver.Caller{Principal: "ana"}); rules.OperationID([32]byte{}, a, b) !=
		rules.OperationID([32]byte{}, a, driver.Caller{}) {
		t.Error("a grant's ID depends on the caller, so two callers could use it")
	}
}

// TestKeyedHash compares the ID with the HMAC of the standard library, for short and long fields.
func TestKeyedHash(t *testing.T) {
	secret := [32]byte{1, 2, 3}
	for _, size := range []int{0, 1, 31, 64, 250, 2000} {
		name := strings.Repeat("x", size)
		mac := hmac.New(sha256.New, secret[:])
		for _, f := range []string{"grant", "issuer", "namespace", name} {
			mac.Write(binary.BigEndian.AppendUint64(nil, uint64(len(f))))
			mac.Write([]byte(f))
		}
		want := driver.OperationID(mac.Sum(nil)[:16])
		want[6], want[8] = want[6]&0x0f|0x40, want[8]&0x3f|0x80
		if got := rules.OperationID(secret, driver.Use{
			Issuer: "issuer", Namespace: "namespace", Name: name,
		}, driver.Caller{}); got != want {
			t.Errorf("with %d characters, the ID is %s, want %s", size, got, want)
		}
	}
}
