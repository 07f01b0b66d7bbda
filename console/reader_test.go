package console_test

import (
	"html"
	"net/http"
	"net/http/cookiejar"
	"net/http/httptest"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
)

// webClient calls the console's handler as a browser without JavaScript would, and uses no network.
type webClient struct {
	*site
	jar    http.CookieJar
	header http.Header
}

type page struct {
	*testing.T
	*httptest.ResponseRecorder
	client  webClient
	address string
}

func (s *site) newClient() webClient {
	return webClient{s, must.Value(cookiejar.New(nil)), http.Header{}}
}

func (s *site) signIn(token string) webClient {
	r := s.newClient()
	r.send("POST", "sign-in", url.Values{"token": {token}})
	return r
}

// get reads a page. {name} in its address stands for an operation's ID.
func (r webClient) get(address string) page { return r.send("GET", address, nil) }

func (r webClient) send(method, address string, form url.Values) page {
	address = regexp.MustCompile(`\{.*\}`).ReplaceAllStringFunc(address, func(name string) string {
		return r.ids[strings.Trim(name, "{}")]
	})
	request := httptest.NewRequest(method, "https://pawl.example"+prefix+strings.TrimPrefix(address, prefix),
		strings.NewReader(form.Encode()))
	request.Header = r.header.Clone()
	request.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	for _, c := range r.jar.Cookies(request.URL) {
		request.AddCookie(c)
	}
	p := page{r.T, httptest.NewRecorder(), r, address}
	r.console.ServeHTTP(p, request)
	cookies := p.Result().Cookies()
	for _, c := range cookies {
		c.MaxAge = min(c.MaxAge, 0) // only the server may end a sign-in
	}
	r.jar.SetCookies(request.URL, cookies)
	r.largestHeader = max(r.largestHeader, headerSize(p.Header()))
	if p.Code == http.StatusSeeOther && !strings.HasPrefix(p.Header().Get("Location"), issuer) {
		return r.get(p.Header().Get("Location"))
	}
	return p
}

func headerSize(h http.Header) int {
	var b strings.Builder
	_ = h.Write(&b) // a Builder doesn't fail
	return b.Len()
}

func (p page) findAll(pattern string) (found []string) {
	for _, m := range regexp.MustCompile(pattern).FindAllStringSubmatch(p.Body.String(), -1) {
		for _, group := range m[1:] {
			found = append(found, html.UnescapeString(group))
		}
	}
	return found
}

// submit sends the page's hidden fields, and pairs of names and values.
func (p page) submit(pairs ...string) page {
	form := url.Values{}
	for pair := range slices.Chunk(append(p.findAll(`type="hidden" name="(\w+)" value="([^"]*)"`), pairs...), 2) {
		form.Set(pair[0], pair[1])
	}
	return p.client.send("POST", p.address, form)
}

func (p page) next() page { return p.client.get(p.findAll(`rel="next" href="([^"]*)"`)[0]) }

func (p page) rowIDs() []string { return p.findAll(`<td class="what"><a href="[^"]*/([^"?]*)`) }

func (p page) text() string {
	return strings.Join(strings.Fields(html.UnescapeString(
		regexp.MustCompile(`<[^>]*>`).ReplaceAllString(p.Body.String(), ""))), " ")
}

// wantText checks the status and the text. A phrase that begins with ! must be absent.
func (p page) wantText(status int, phrases ...string) page {
	p.Helper()
	if p.Code != status {
		p.Errorf("%s has the status %d, want %d: %.900s", p.address, p.Code, status, p.text())
	}
	for _, phrase := range phrases {
		if want, absent := strings.CutPrefix(phrase, "!"); strings.Contains(p.text(), want) == absent {
			p.Errorf("%s: want %q in: %.1500s", p.address, phrase, p.text())
		}
	}
	return p
}
