package main

import (
	"crypto/tls"
	"fmt"
	"net/http"
	"net/http/httptrace"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/porttest"
)

// monitor returns the response of the monitoring listener at address.
func (d *deployment) monitor(address, path string) (int, string) {
	d.Helper()
	r := d.request(path, "")
	r.URL.Scheme = "http"
	r.URL.Host = address
	return d.send(http.DefaultClient, r)
}

func TestReloadFailsWhileAChangeNeedsARestart(t *testing.T) {
	t.Parallel()
	const webhook = "\nwebhooks: {bank: {signature_header: Stripe-Signature, secret_file: bob.token, " +
		"kind: payout, operation_id: id, status: status, succeeded: [paid]}}"
	monitoring := porttest.Reserve(t)
	original := fmt.Sprintf(accessConfig, "", "monitoring_listen: "+monitoring+webhook)
	d := startWithTokens(t, original)
	for _, c := range []struct{ file, text, keys string }{
		{file: "pawl.yaml", text: strings.Replace(original, "payout: {}", "payout: {call_timeout: 5s}", 1), keys: "[kinds]"},
		{file: "app.token", text: tokenOf("new"), keys: "[kinds]"},
		{file: "pawl.yaml", text: strings.Replace(original, `"5"`, `"1"`, 1)},
		{file: "pawl.yaml", text: strings.Replace(original, "payout: {}", "payout: {}, mail.send: {}", 1)},
		{file: "pawl.yaml", text: original},
		{file: "bob.token", text: tokenOf("rotated"), keys: "[webhooks.bank.secret_file]"},
	} {
		d.write(c.file, c.text)
		d.signal(syscall.SIGHUP)
		want := "\npawl_config_reload_failed 1\n"
		if c.keys == "" {
			d.awaitLog("pawl: the configuration is reloaded")
			want = "\npawl_config_reload_failed 0\n"
		} else if keys := fmt.Sprint(d.awaitLog("pawl: restart the server")["keys"]); keys != c.keys {
			t.Errorf("the log names %s, want %s", keys, c.keys)
		}
		if _, metrics := d.monitor(monitoring, "/metrics"); !strings.Contains(metrics, want) {
			t.Errorf("after a change of %s, the metrics lack %q", c.file, want)
		}
	}
}

// startWithClients starts a server with more configuration. Its two clients have the authorities old.crt and new.crt,
// which both.crt combines. They keep their connections, and resume their TLS sessions.
func startWithClients(t *testing.T, more string) (d *deployment, clients map[string]*http.Client) {
	if runtime.GOOS == "windows" {
		t.Skip("Windows can't send signals to another process")
	}
	d = &deployment{T: t, dir: t.TempDir()}
	clients = map[string]*http.Client{}
	both := ""
	for _, name := range []string{"old", "new"} {
		clients[name] = d.writeCertificate()
		text, err := os.ReadFile(filepath.Join(d.dir, "tls.crt"))
		if err != nil {
			t.Fatal(err)
		}
		d.write(name+".crt", string(text))
		both += string(text)
	}
	d.write("both.crt", both)
	for _, client := range clients {
		config := client.Transport.(*http.Transport).TLSClientConfig
		config.RootCAs.AppendCertsFromPEM([]byte(both))
		config.ClientSessionCache = tls.NewLRUClientSessionCache(1)
	}
	d.write("carol.token", tokenOf("carol"))
	d.write("pawl.yaml", baseConfig+more)
	d.start()
	return d, clients
}

func TestReloadAppliesClientAuthorities(t *testing.T) {
	t.Parallel()
	const oldCA, newCA = "tls_client_ca: old.crt\n", "tls_client_ca: new.crt\n"
	for name, c := range map[string]struct{ before, after, accepted string }{
		"replaced":                 {before: oldCA, after: newCA, accepted: "new"},
		"introduced":               {after: newCA, accepted: "new"},
		"a second one":             {before: oldCA, after: "tls_client_ca: both.crt\n", accepted: "old new"},
		"replaced, with a typo":    {before: oldCA, after: newCA + "listn: x", accepted: "new"},
		"introduced, with a typo":  {after: newCA + "listn: x", accepted: "new"},
		"replaced in invalid YAML": {before: oldCA, after: newCA + "[", accepted: "new"},
		"misspelled":               {before: oldCA, after: "tls_client_cas: old.crt", accepted: "old"},
		"an unclosed quote":        {before: oldCA, after: `tls_client_ca: "new.crt`},
		"set twice":                {before: oldCA, after: oldCA + newCA},
		"a missing file":           {before: oldCA, after: "tls_client_ca: gone.crt\n"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			monitoring := porttest.Reserve(t)
			common := "monitoring_listen: " + monitoring + "\n"
			d, clients := startWithClients(t, common+c.before)
			if status := d.get(t.Context(), clients["old"], "/v1/operations", tokenOf("carol")); status != 200 {
				t.Fatalf("before the reload, the status is %d", status)
			}
			d.write("pawl.yaml", baseConfig+common+c.after)
			d.signal(syscall.SIGHUP)
			d.awaitLog("pawl: the configuration ")

			for _, name := range []string{"old", "old", "new"} { // the open connection, and then a resumed session
				reused := false
				ctx := httptrace.WithClientTrace(t.Context(), &httptrace.ClientTrace{
					GotConn: func(info httptrace.GotConnInfo) { reused = info.Reused },
				})
				accepted := d.get(ctx, clients[name], "/v1/operations", tokenOf("carol")) == http.StatusOK
				if accepted != strings.Contains(c.accepted, name) || accepted && name == "old" && !reused {
					t.Errorf("the %s client: accepted %t, on its earlier connection %t", name, accepted, reused)
				}
			}
			if status, text := d.monitor(monitoring, "/readyz"); (status == http.StatusOK) != (c.accepted != "") {
				t.Errorf("/readyz returns %d: %s", status, text)
			}
		})
	}
}
