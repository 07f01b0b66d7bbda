// Package porttest reserves TCP ports for tests that can't listen on port 0 and read the address.
package porttest

import (
	"fmt"
	"math/rand/v2"
	"net"
	"testing"
)

// These ports are below the ephemeral range, from which the system takes those of outgoing connections and of
// listeners on port 0. test/browser/browser.js reserves them in the same way.
const (
	firstPort = 20000
	portCount = 10000
)

const maxAttempts = 100

// Reserve returns a loopback address, such as "127.0.0.1:20123", that no other test gets until this one ends. Nothing
// listens there, so a connection is refused until the test starts a server, which can also restart on that address.
func Reserve(tb testing.TB) string {
	tb.Helper()
	var err error
	for range maxAttempts {
		address := fmt.Sprintf("127.0.0.1:%d", firstPort+rand.IntN(portCount))
		if err = reserve(tb, address); err == nil {
			return address
		}
	}
	tb.Fatalf("cannot reserve a port: %v", err)
	return ""
}

// reserve holds the UDP port with the same number, as a lock that works across processes and ends with its owner.
func reserve(tb testing.TB, address string) error {
	var config net.ListenConfig
	lock, err := config.ListenPacket(tb.Context(), "udp", address)
	if err != nil {
		return err
	}
	tb.Cleanup(func() { _ = lock.Close() })
	probe, err := config.Listen(tb.Context(), "tcp", address) // another program can be using the port
	if err != nil {
		return err
	}
	return probe.Close()
}
