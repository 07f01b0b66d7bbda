package porttest

import (
	"net"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestReservedAddressIsFreeForItsOwnerOnly(t *testing.T) {
	address := Reserve(t)
	for range 2 {
		if reserve(t, address) == nil {
			t.Fatalf("%s was reserved twice", address)
		}
		listener, err := new(net.ListenConfig).Listen(t.Context(), "tcp", address)
		must.Succeed(t, err)
		must.Succeed(t, listener.Close())
	}
}
