package sdk

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"strings"
	"syscall"
	"time"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// testBusyConnection sends SIGTERM in the middle of a request, and then keeps using its connection, as a proxy does.
func (s *shop) testBusyConnection() {
	address := strings.TrimPrefix(s.url, "http://")
	var dialer net.Dialer
	connection := must.Value(dialer.DialContext(s.Context(), "tcp", address))
	defer connection.Close()
	must.Succeed(s.T, connection.SetDeadline(time.Now().Add(time.Minute)))
	responses := bufio.NewReader(connection)
	// Each write ends one request, and begins the next, so the connection is never idle.
	const begin, end = "GET /missing HTTP/1.1\r\n", "Host: shop\r\n\r\n"
	isAnswered := func() bool {
		_, _ = io.WriteString(connection, end+begin) // if that fails, so does the read
		response, err := http.ReadResponse(responses, nil)
		return err == nil && response.Body.Close() == nil && !response.Close
	}
	must.Value(io.WriteString(connection, begin))
	if !isAnswered() {
		s.Fatal("the service doesn't keep connections alive")
	}

	must.Succeed(s.T, s.app.process.Process.Signal(syscall.SIGTERM))
	for deadline := time.Now().Add(30 * time.Second); isAnswered(); {
		if time.Now().After(deadline) {
			s.Fatal("the service still responds after SIGTERM")
		}
	}
	select {
	case <-s.app.ended:
	case <-time.After(time.Minute):
		s.Error("the service didn't exit after SIGTERM")
	}
}
