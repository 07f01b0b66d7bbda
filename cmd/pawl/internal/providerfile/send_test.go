package providerfile

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

func TestConnectErrorNamesTheProxy(t *testing.T) {
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		http.Error(w, "the proxy's own text", http.StatusProxyAuthRequired)
	}))
	client := newClient()
	client.Transport.(*http.Transport).Proxy = http.ProxyURL(must.Value(url.Parse(proxy.URL)))
	want := func(text string) {
		t.Helper()
		request := must.Value(http.NewRequestWithContext(t.Context(), http.MethodGet, "https://bank.example", nil))
		_, err := client.Do(request) //nolint:bodyclose // there is no response
		if got := describeConnectError(err); !strings.Contains(got, text) {
			t.Errorf("got %q, want %q", got, text)
		}
	}
	want("the proxy refused the connection with the status 407")
	proxy.Close()
	want("the proxy can't be reached")
}
