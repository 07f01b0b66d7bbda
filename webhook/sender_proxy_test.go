package webhook

import (
	"encoding/base64"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/memstore"
)

// tunnel is a proxy that needs a password, and connects each client to one address.
func tunnel(t *testing.T, wantHost, address string) *httptest.Server {
	var running sync.WaitGroup
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		running.Add(1)
		defer running.Done()
		client, _, err := http.NewResponseController(w).Hijack()
		if err != nil {
			t.Error(err)
			return
		}
		defer client.Close()
		password := "Basic " + base64.StdEncoding.EncodeToString([]byte("pawl:right"))
		if r.Method != http.MethodConnect || r.Host != wantHost || r.Header.Get("Proxy-Authorization") != password {
			fmt.Fprint(client, "HTTP/1.1 407 hush\r\nContent-Length: 0\r\n\r\n")
			return
		}
		server, err := net.Dial("tcp", address)
		if err != nil {
			t.Error(err)
			return
		}
		defer server.Close()
		fmt.Fprint(client, "HTTP/1.1 200 OK\r\n\r\n")
		running.Go(func() { io.Copy(client, server) })
		io.Copy(server, client)
	}))
	t.Cleanup(func() {
		proxy.Close()
		running.Wait()
	})
	return proxy
}

// The receiver has a name that only the proxy resolves, and the proxy has a private address that no option allows.
func TestSender_Proxy(t *testing.T) {
	slack := &channel{}
	chat := httptest.NewTLSServer(slack)
	defer chat.Close()
	proxy := tunnel(t, "chat.invalid:443", chat.Listener.Addr().String())
	for password, want := range map[string]string{
		"right": "",
		"hush":  "the proxy refused the connection with the status 407",
	} {
		s := must.Value(NewSender(must.Value(memstore.New(nil)), "https://chat.invalid/hooks/hush", nil, &SenderOptions{
			Chat:  true,
			Proxy: strings.Replace(proxy.URL, "//", "//pawl:"+password+"@", 1),
		}))
		trust := chat.Client().Transport.(*http.Transport).TLSClientConfig.Clone()
		trust.ServerName = "127.0.0.1"
		s.client.Transport.(*http.Transport).TLSClientConfig = trust
		if got := s.post(t.Context(), s.endpoint, "", []byte(`{"text":"hello"}`)).problem; got != want {
			t.Errorf("with the password %q, the problem is %q, want %q", password, got, want)
		}
		s.client.CloseIdleConnections()
	}
	if posts := slack.read(); len(posts) != 1 {
		t.Errorf("the posts are %q", posts)
	}
	direct := must.Value(NewSender(must.Value(memstore.New(nil)), chat.URL, nil, &SenderOptions{Chat: true}))
	if direct.client.Transport.(*http.Transport).Proxy != nil {
		t.Error("without the option, the sender would use the environment's proxy")
	}
}
