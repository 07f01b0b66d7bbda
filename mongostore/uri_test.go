package mongostore

import (
	"errors"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/driver"
)

func TestInvalidURINamesItsWrongPart(t *testing.T) {
	for rest, want := range map[string]string{
		"s3cret@localhost/app?tls=yes&appName=shop":             "option tls;",
		"s3cret@localhost/app?appName=shop&maxPoolSize=x&tls=y": "option maxPoolSize;",
		"s3cret@localhost/app?tls=true&tlsCAFile=missing.pem":   "option tlsCAFile;",
		"s3cret@localhost/app?w=0&journal=true":                 "option journal;",
		"s3cret@localhost:port/app?tls=true":                    "hosts and ports",
		"12&s3cret%@localhost/app":                              "percent-encode",
	} {
		_, err := Open(t.Context(), "mongodb://app:"+rest, nil)
		if !errors.Is(err, driver.ErrMisconfigured) || !strings.Contains(err.Error(), want) ||
			strings.Contains(err.Error(), "s3cret") {
			t.Errorf("%s: got %v, want %q", rest, err, want)
		}
	}
}
