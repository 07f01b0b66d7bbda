package mcpproxy

import (
	"errors"
	"fmt"
	"net/http"
	"net/url"
	"strings"

	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/toolcall"
)

// This file decides where a request may go, and explains an address that doesn't work. An address can have a secret in
// its path or query, so no error has more than an origin.

// parseAddress returns the address that a person meant.
func parseAddress(typed string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimSpace(typed))
	if err != nil {
		return nil, errors.New("the MCP server's address must be like https://tools.example/mcp")
	}
	u.RawQuery = strings.ReplaceAll(u.RawQuery, " ", "%20") // net/http would send it as it is
	return u, nil
}

func portOf(u *url.URL) string {
	switch {
	case u.Port() != "":
		return u.Port()
	case u.Scheme == "https":
		return "443"
	}
	return "80"
}

func isRedirect(status int) bool {
	switch status {
	case http.StatusMovedPermanently, http.StatusFound, http.StatusTemporaryRedirect, http.StatusPermanentRedirect:
		return true
	}
	return false
}

// follow returns the target of a redirect, or an error if that isn't safe. private says that the request has headers
// that must stay in its origin.
func follow(from *url.URL, location string, private bool) (*url.URL, error) {
	to, err := from.Parse(location)
	if err != nil || location == "" {
		return nil, errors.New("the MCP server redirects without a valid address; check --url")
	}
	to.User = from.User
	sameHost := strings.EqualFold(to.Hostname(), from.Hostname())
	switch {
	case sameHost && to.Scheme == from.Scheme && portOf(to) == portOf(from):
		return to, nil
	case sameHost && from.Scheme == "https" && to.Scheme == "http" && (to.Port() == "" || to.Port() == portOf(from)):
		// A server behind a reverse proxy often doesn't know that its clients use TLS.
		to.Scheme = from.Scheme
		to.Host = from.Host
		return to, nil
	case sameHost && from.Scheme == "http" && to.Scheme == "https" && !private && from.User == nil:
		return to, nil
	}
	return nil, fmt.Errorf("the MCP server redirects to another origin, %.100q; if you trust it, put its address into --url",
		to.Scheme+"://"+to.Host)
}

// refusalOf returns the error for 401, 403, and 429, and otherwise nil. answer is the server's own response, if any.
func refusalOf(r *http.Response, answer message) error {
	var advice string
	switch pause := httpclient.RetryAfter(r.Header); {
	case r.StatusCode == http.StatusUnauthorized:
		advice = "check the token in --header; a server with OAuth needs a bridge such as mcp-remote"
	case r.StatusCode == http.StatusForbidden:
		advice = "check the rights of the token in --header"
	case r.StatusCode != http.StatusTooManyRequests:
		return nil
	case pause > 0:
		advice = fmt.Sprintf("it takes requests again in %v", pause)
	default:
		advice = "it gets too many requests"
	}
	refusal := &toolcall.Error{
		Code:    toolcall.CodeInternal,
		Message: fmt.Sprintf("the MCP server refused the request with HTTP status %d; %s", r.StatusCode, advice),
		Status:  r.StatusCode,
	}
	// The client itself acts on the errors that MCP defines, such as one with a page for signing in.
	if e := toolcall.Read[toolcall.Error](answer.Error); toolcall.IsForClient(e.Code) {
		refusal.Code = e.Code
		refusal.Data = e.Data
	}
	return refusal
}

// explain returns the error for an HTTP response without the response to its request.
func explain(r *http.Response) error {
	status, path := r.StatusCode, strings.TrimRight(r.Request.URL.Path, "/")
	wrongPlace := status == http.StatusNotFound || status == http.StatusMethodNotAllowed
	advice := "check --url and --header"
	switch {
	case status >= http.StatusInternalServerError:
		advice = "check the server"
	case strings.HasSuffix(path, "/sse") && (wrongPlace || status == http.StatusBadRequest):
		advice = "this address looks like one of the old transport HTTP+SSE; use the server's address for streamable HTTP, " +
			"which usually ends with /mcp, or a bridge such as mcp-remote"
	case wrongPlace || strings.HasPrefix(r.Header.Get("Content-Type"), "text/html"):
		advice = "check that --url has the path for streamable HTTP, which usually ends with /mcp"
	case status < http.StatusMultipleChoices:
		return fmt.Errorf("the MCP server's response is missing, broken, or larger than %d MiB", largestMessage>>20)
	}
	return fmt.Errorf("the MCP server answered with HTTP status %d, and without a response of MCP; %s", status, advice)
}
