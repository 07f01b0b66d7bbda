package remote

import (
	"errors"
	"io"
	"net"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/httpclient"
)

func TestOnlyAnAlertRulesOutAnOutage(t *testing.T) {
	alert := &net.OpError{Op: "remote error", Err: errors.New("tls: certificate required")}
	for _, wasPresented := range []bool{false, true} {
		for cause, mayBeOutage := range map[error]bool{alert: false, io.EOF: true} {
			advice := certificateAdvice(&httpclient.CertificateError{WasPresented: wasPresented, Err: cause})
			if !strings.Contains(advice, "the server or its proxy") || !strings.Contains(advice, "PAWL_CLIENT_CERT") ||
				strings.Contains(advice, "server is running") != mayBeOutage {
				t.Errorf("after %v, with a certificate (%v), the advice is %q", cause, wasPresented, advice)
			}
		}
	}
}
