//go:build unix

package mcp_test

import (
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"net/url"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"sync"
	"syscall"
	"testing"

	"github.com/modelcontextprotocol/go-sdk/mcp"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// useNpx makes the target a command of npx, which finds its package in a directory and downloads nothing.
func (w *fixture) useNpx(dir string, command ...string) {
	w.env = append(w.env, "npm_config_offline=true", "npm_config_update_notifier=false")
	w.target = append([]string{"--"}, command...)
	w.prepare = func(c *exec.Cmd) {
		inOwnGroup(c)
		c.Dir = dir
	}
}

// The filesystem server replaces the directories of its command line by the client's roots, shortly after initialize.
func TestRealFilesystemServer(t *testing.T) {
	packages := npmPackagesDir(t)
	eachMode(t, []string{"roots", "slow roots", "no client"}, func(w *fixture) {
		argDir, project := w.TempDir(), w.TempDir()
		w.useNpx(packages, "npx", "-y", "@modelcontextprotocol/server-filesystem", argDir)
		file := filepath.Join(project, "a.txt")
		if w.hasMode("no client") {
			file = filepath.Join(argDir, "a.txt")
		}
		connect := func(p *proxy) (rootsResponse string) {
			p.initSession()
			question := readRPC(p.readLine())
			w.equal("the server's request", question.Method, "roots/list")
			return question.answer(result(`{"roots":[{"uri":"file://` + project + `"}]}`))
		}
		first := w.proxy()
		fmt.Fprintln(first.in, connect(first))
		w.wantText(first.send(request("tools/call",
			`{"name":"write_file","arguments":{"path":"`+file+`","content":"Hello"}}`)), "waiting")
		first.signalGroup(syscall.SIGKILL)
		id := w.requests()[0].ID
		w.approve(id)

		next := w.proxy()
		if w.hasMode("roots") {
			rootsResponse := connect(next)
			// A session adopts calls only after it has made one that requires approval [T6].
			w.wantText(next.send(request("tools/call",
				`{"name":"create_directory","arguments":{"path":"`+project+`"}}`)), "waiting")
			if w.hasMode("slow") {
				w.awaitAdoption(next) // the client responds only now
			}
			fmt.Fprintln(next.in, rootsResponse)
		}
		w.awaitStatus("succeeded", id)
		w.equal("the file", string(must.Value(os.ReadFile(file))), "Hello")
		next.signalGroup(syscall.SIGINT)
		w.must(next.wait())
		w.eventually("the end of all servers", func() bool {
			return !strings.Contains(string(must.Value(exec.Command("ps", "-A", "-ww", "-o", "args").Output())), argDir)
		})
	})
}

// oauthServer is an authorization server as MCP describes it: RFC 9728, RFC 8414, RFC 7591, and OAuth 2.1 with PKCE.
type oauthServer struct {
	*http.ServeMux
	grants syncList

	mu                               sync.Mutex
	challenge, code, access, refresh string
}

// newOAuthServer serves tools at /mcp, for the newest access token.
func newOAuthServer(tools http.Handler) *oauthServer {
	s := &oauthServer{ServeMux: http.NewServeMux()}
	s.HandleFunc("/mcp", func(out http.ResponseWriter, r *http.Request) {
		s.mu.Lock()
		valid := s.access != "" && r.Header.Get("Authorization") == "Bearer "+s.access
		s.mu.Unlock()
		if valid {
			tools.ServeHTTP(out, r)
			return
		}
		metadata := "http://" + r.Host + "/.well-known/oauth-protected-resource/mcp"
		out.Header().Set("WWW-Authenticate", fmt.Sprintf("Bearer resource_metadata=%q", metadata))
		out.WriteHeader(http.StatusUnauthorized)
	})
	s.HandleFunc("GET /.well-known/oauth-protected-resource/mcp", func(out http.ResponseWriter, r *http.Request) {
		origin := "http://" + r.Host
		sendJSON(out, http.StatusOK,
			map[string]any{"resource": origin + "/mcp", "authorization_servers": []string{origin}})
	})
	s.HandleFunc("GET /.well-known/oauth-authorization-server", func(out http.ResponseWriter, r *http.Request) {
		origin := "http://" + r.Host
		sendJSON(out, http.StatusOK, map[string]any{
			"issuer":                                origin,
			"authorization_endpoint":                origin + "/authorize",
			"token_endpoint":                        origin + "/token",
			"registration_endpoint":                 origin + "/register",
			"response_types_supported":              []string{"code"},
			"grant_types_supported":                 []string{"authorization_code", "refresh_token"},
			"code_challenge_methods_supported":      []string{"S256"},
			"token_endpoint_auth_methods_supported": []string{"none"},
		})
	})
	s.HandleFunc("POST /register", func(out http.ResponseWriter, r *http.Request) {
		client := map[string]any{}
		_ = json.NewDecoder(r.Body).Decode(&client) // the client notices missing fields
		client["client_id"] = "bridge"
		sendJSON(out, http.StatusCreated, client)
	})
	s.HandleFunc("GET /authorize", s.authorize)
	s.HandleFunc("POST /token", s.token)
	return s
}

func (s *oauthServer) authorize(out http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.challenge, s.code = r.FormValue("code_challenge"), rand.Text()
	back := url.Values{"code": {s.code}, "state": {r.FormValue("state")}}
	http.Redirect(out, r, r.FormValue("redirect_uri")+"?"+back.Encode(), http.StatusFound)
}

func (s *oauthServer) token(out http.ResponseWriter, r *http.Request) {
	s.mu.Lock()
	defer s.mu.Unlock()
	proof := sha256.Sum256([]byte(r.FormValue("code_verifier")))
	byCode := r.FormValue("code") == s.code && base64.RawURLEncoding.EncodeToString(proof[:]) == s.challenge
	if !byCode && (s.refresh == "" || r.FormValue("refresh_token") != s.refresh) {
		sendJSON(out, http.StatusBadRequest, map[string]any{"error": "invalid_grant"})
		return
	}
	s.grants.add(r.FormValue("grant_type"))
	s.code, s.access, s.refresh = rand.Text(), rand.Text(), rand.Text()
	sendJSON(out, http.StatusOK, map[string]any{
		"access_token":  s.access,
		"refresh_token": s.refresh,
		"token_type":    "Bearer",
		"expires_in":    3600,
	})
}

func (s *oauthServer) expireToken() {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.access = ""
}

func sendJSON(out http.ResponseWriter, status int, body map[string]any) {
	out.Header().Set("Content-Type", "application/json")
	out.WriteHeader(status)
	_, _ = out.Write(must.Value(json.Marshal(body)))
}

// The guide's command for a server with OAuth signs in once, and then outlasts a token and a restart.
func TestRealOAuthBridge(t *testing.T) {
	packages := npmPackagesDir(t)
	eachMode(t, []string{"stdio to command, old"}, func(w *fixture) {
		server := w.server(true)
		provider := newOAuthServer(mcp.NewStreamableHTTPHandler(func(*http.Request) *mcp.Server { return server }, nil))
		address := w.serve(provider) + "/mcp"
		w.target = []string{"--url", address}
		w.wantText(w.proxy().initSession(), "HTTP status 401", "mcp-remote")

		guide := string(must.Value(os.ReadFile("../../docs/reference/mcp-proxy.md")))
		command := regexp.MustCompile(`-- (npx -y mcp-remote\S*) https://`).FindStringSubmatch(guide)[1]
		w.useNpx(packages, append(strings.Fields(command), address)...)
		w.env = append(w.env, "MCP_REMOTE_CONFIG_DIR="+w.TempDir(), "BROWSER=true") // the test is the browser
		p := w.proxy()
		page := regexp.MustCompile(`http://\S+/authorize\?\S+\s`)
		w.eventually("the page for signing in", func() bool { return page.MatchString(p.log.String()) })
		w.must(must.Value(http.Get(strings.TrimSpace(page.FindString(p.log.String())))).Body.Close())
		a := (&agent{w: w}).connect(p.transport())
		id := a.call("waiting", createTool, creditArgs).id
		provider.expireToken()
		w.approve(id)
		a.retryUntil("succeeded", createTool, creditArgs)

		id = a.call("waiting", createTool, `{}`).id
		w.must(a.Close())
		w.must(p.wait())
		w.approve(id)
		w.agent().retryUntil("succeeded", createTool, `{}`)
		w.wantCalls(2)
		w.wantText(provider.grants.String(), "refresh_token")
		w.equal("sign-ins", strings.Count(provider.grants.String(), "authorization_code"), 1)
	})
}
