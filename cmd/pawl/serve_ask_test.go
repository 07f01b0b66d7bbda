package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/cookiejar"
	"net/url"
	"regexp"
	"strings"
	"testing"
)

// Only the browser that signed in can approve [Q3], even after a restart, and the store of --dev gets no rule.
func TestServe_AskRequiresApprovalInBrowser(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	flags := []string{"--ask", "refund.create", "--ask", "mail.send", "--ask", "mail.send"}
	type response struct {
		OperationID string `json:"operation_id"`
		Status      any
		Grant, Type string
	}
	post := func(s *devServer, path, body string) (r response) {
		t.Helper()
		if err := s.call(t.Context(), http.MethodPost, path, body, &r); err != nil {
			t.Fatal(err)
		}
		return r
	}
	const refund = `"intent": {"kind": "refund.create", "details": {}}`
	const ask, keyedTask = `{"id": "refund-17", ` + refund + `}`, `{"under": {"key": "k"}, ` + refund + `}`

	first := serve(t, dir, flags...)
	asked := post(first, "/v1/approvals", ask)
	mail := post(first, "/v1/approvals", `{"id": "mail-17", "intent": {"kind": "mail.send", "details": {}}}`)
	if asked.Status != "waiting" || mail.Status != "waiting" {
		t.Fatalf("got %+v and %+v, want two requests that wait", asked, mail)
	}
	for _, attempt := range [][2]string{
		{"/v1/tasks", keyedTask},
		{"/v1/answers", `{"seen": "` + asked.OperationID + `", "approve": true, "caller": {"principal": "dev-approver"}}`},
	} {
		if got := post(first, attempt[0], attempt[1]); got.Type != "/problems/refused" {
			t.Errorf("%s with the program's token: got %+v", attempt[0], got)
		}
	}
	jar, err := cookiejar.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	browser := &http.Client{Jar: jar}
	visit(t, browser, first.Console, nil, "none")
	_, _ = first.Process.Kill(), first.Wait()

	second := serve(t, dir, flags...)
	if second.Token != first.Token {
		t.Errorf("the token has changed from %s to %s", first.Token, second.Token)
	}
	address := second.URL + "/console/requests/" + asked.OperationID
	form := approvalForm(t, browser, address)
	visit(t, browser, address, form, "cross-site")
	if got := post(second, "/v1/approvals", ask); got.Status != "waiting" {
		t.Errorf("after a form from another site: got %+v", got)
	}
	visit(t, browser, address, form, "same-origin")
	if got := post(second, "/v1/approvals", ask); got.Grant != "refund-17" {
		t.Errorf("after the click: got %+v", got)
	}

	if got := post(serve(t, dir), "/v1/tasks", keyedTask); got.Type != "" {
		t.Errorf("without --ask: got %+v", got)
	}
}

// approvalForm returns the form that approves the request on a page.
func approvalForm(t *testing.T, browser *http.Client, address string) url.Values {
	t.Helper()
	form := url.Values{"decision": {"approve"}}
	page := visit(t, browser, address, nil, "none")
	for _, field := range regexp.MustCompile(`type="hidden" name="(\w+)" value="([^"]*)"`).
		FindAllStringSubmatch(page, -1) {
		form.Set(field[1], field[2])
	}
	return form
}

// visit gets a page or posts a form, as a browser does that comes from a site.
func visit(t *testing.T, browser *http.Client, address string, form url.Values, site string) string {
	t.Helper()
	r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, address, strings.NewReader(form.Encode()))
	if err != nil {
		t.Fatal(err)
	}
	if form != nil {
		r.Method = http.MethodPost
		r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
	}
	r.Header.Set("Sec-Fetch-Site", site)
	response, err := browser.Do(r)
	if err != nil {
		t.Fatal(err)
	}
	defer response.Body.Close()
	page, err := io.ReadAll(response.Body)
	if err != nil {
		t.Fatal(err)
	}
	return string(page)
}

func TestServe_DevLogsNoWarnings(t *testing.T) {
	t.Parallel()
	for _, flags := range [][]string{nil, {"--ask", "refund.create", "--ask", "command.run"}} {
		s := serve(t, t.TempDir(), flags...)
		_ = s.Process.Kill() // it has logged everything about its start
		_ = s.Wait()
		if log := fmt.Sprint(s.Stderr); regexp.MustCompile(`WARN|warning|ERROR`).MatchString(log) {
			t.Errorf("with the flags %q, the server logs:\n%s", flags, log)
		}
	}
}
