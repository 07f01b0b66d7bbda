package main

import (
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestNoErrorRepeatsAPassword(t *testing.T) { // [S2]
	t.Parallel()
	notPawl := httptest.NewServer(http.NotFoundHandler())
	defer notPawl.Close()
	host := notPawl.Listener.Addr().String()
	for _, url := range []string{
		"postgres://pawl:hunter2@" + host + "/pawl",
		"postgres://" + host + "/pawl?password=hunter2",
		"host=/no/socket password=hunter2",
		"http://pawl:hunter2@" + host,
	} {
		d := &deployment{T: t, dir: t.TempDir()}
		d.setenv("URL", url)
		for _, line := range []string{
			`pawl operations --server "$URL"`,
			`PAWL_TOKEN=0123456789abcdef pawl operations --server "$URL"`,
			`PAWL_TOKEN=0123456789abcdef PAWL_SERVER=" $URL" pawl operations`,
			`pawl migrate "$URL"`,
			`pawl migrate --config "$URL"`,
			`PAWL_CONFIG= pawl migrate --store "sqlite:$URL"`,
		} {
			if out := d.run("! " + line); strings.Contains(out, "hunter2") {
				t.Errorf("%s: %s", line, out)
			}
		}
	}
}
