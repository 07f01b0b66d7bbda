package keyset

import (
	"fmt"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
)

func TestUnknownAuthorityErrorNamesCertFile(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this system may not read SSL_CERT_FILE")
	}
	site := httptest.NewTLSServer(nil)
	defer site.Close()
	_, got := newRemoteKeySet(site.URL).find(t.Context(), "1")
	if !strings.Contains(fmt.Sprint(got), "SSL_CERT_FILE") {
		t.Errorf("the error doesn't say how to trust the authority: %v", got)
	}
}
