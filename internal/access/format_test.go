package access

import (
	"encoding/hex"
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/formattest"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

type storeWithFixedKey struct{ *memstore.Store }

func (storeWithFixedKey) Identity() driver.Identity {
	return driver.Identity{TokenKey: [32]byte{1, 2, 3}}
}

// An instance of any version must be able to read a cookie that another one has sealed.
func TestFormatOfCookieKey(t *testing.T) {
	_, key, err := Gates{store: storeWithFixedKey{}}.RealmAndCookieKey()
	must.Succeed(t, err)
	formattest.WantBytes(t, hex.EncodeToString(key), "170053948a4e3f748a64304bdd928c456b9c3fff97849dce3663448609c760a8")
}

func TestFormatOfUnnamedCredential(t *testing.T) {
	formattest.WantBytes(t, UnnamedCredential, "(unnamed)")
}
