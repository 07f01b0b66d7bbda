package webhook

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"runtime"
	"strings"
	"testing"
)

func TestUnknownCAErrorExplainsHowToTrustIt(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("this system may not read SSL_CERT_FILE")
	}
	site := httptest.NewTLSServer(nil)
	defer site.Close()
	_, err := new(http.Client).Get(site.URL)
	got := describeTransportError(err)
	if !strings.Contains(fmt.Sprint(got), "SSL_CERT_FILE") {
		t.Errorf("the error doesn't say how to trust the authority: %v", got)
	}
}
