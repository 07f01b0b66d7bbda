package console

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"net/http"
	"strings"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/text/audience"
	"github.com/pawl-go/pawl/service"
)

// A pageContext holds the state of one HTTP request to the console. It is also the data that each page template
// receives, which is why it has exported fields and methods.
type pageContext struct {
	console    *Console
	w          http.ResponseWriter
	r          *http.Request
	ctx        context.Context
	credential service.Credential
	session    *access.Session // store access with the user's permissions; nil until authenticated
	signIn     signInRecord    // content of the session cookie, if any
	status     int

	Title, Section string // Section is the highlighted navigation item
	Zone           *time.Location
	Now            time.Time // current time on the store's clock
	Live           bool      // console.js refreshes the page automatically
	Deciding       bool      // the page has a decision form
	CanSignOut     bool
	Problem        string // why the submitted form was rejected
	Data           any    // page-specific data
}

// A pageHandler writes a response, or returns an error to be rendered as an error page.
type pageHandler func(*pageContext) error

// public wraps a handler that requires no authentication. It rejects cross-origin form submissions, parses the form,
// and renders errors.
func (c *Console) public(handle pageHandler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		v := &pageContext{console: c, w: w, r: r, ctx: r.Context(), status: http.StatusOK, Zone: readZone(r)}
		var err error
		switch {
		case c.origins.Check(r) != nil:
			err = errRefused("another site sent this form, so nothing was recorded")
		case r.ParseForm() != nil:
			err = errInvalid("the address or the form is invalid, or has more than %d KiB", maxFormBytes>>10)
		default:
			err = handle(v)
		}
		if err != nil {
			v.renderError(err)
		}
	})
}

// authenticated is like public, but also checks the user's identity, rate limit, and permission, and a POST's CSRF
// token, in that order. If permission is empty, only the methods of access.Session enforce permissions.
func (c *Console) authenticated(handle pageHandler, permission string) http.Handler {
	return c.public(func(v *pageContext) error {
		err := v.identifyUser()
		if err != nil {
			return v.promptSignIn(err)
		}
		session, release := c.backend.BeginRequest(v.ctx, v.w, v.credential, v.signIn.Token, permission)
		defer release()
		if v.session = session; session == nil {
			v.w.Header().Set("Retry-After", "1")
			v.status = http.StatusTooManyRequests
			return v.render("problem", "Too many requests", "Nothing was recorded. Wait a moment, and try again.")
		}
		session.Audience = audience.Console
		if v.hasNoPermissions() {
			return v.showNoPermissions()
		}
		if permission != "" && !v.May(permission) {
			return session.Require(permission)
		}
		if v.r.Method == http.MethodPost {
			return v.acceptForm(handle)
		}
		v.restoreDraft()
		return handle(v)
	})
}

func (v *pageContext) Base() string   { return v.console.prefix }
func (v *pageContext) Assets() string { return v.console.prefix + v.console.assets }
func (v *pageContext) Realm() string  { return v.console.realm }
func (v *pageContext) SignedIn() bool { return v.session != nil }
func (v *pageContext) User() string   { return cmp.Or(v.credential.Caller.Principal, v.credential.Name) }
func (v *pageContext) Tenant() string { return v.credential.Caller.Tenant }
func (v *pageContext) May(permission string) bool {
	return v.session != nil && v.session.Require(permission) == nil
}

func (v *pageContext) Reloadable() bool {
	return v.r.Method == http.MethodGet && v.status == http.StatusOK
}

// DisplayName returns the signed-in user's display name from the user directory (approvals.People) or the identity
// provider. It falls back to the principal.
func (v *pageContext) DisplayName() string {
	return cmp.Or(v.session.DisplayName(), v.User())
}

// NameOf returns a caller's display name from the user directory, or else the principal.
func (v *pageContext) NameOf(c driver.Caller) namedUser {
	return namedUser{Name: v.session.NameOf(c), Principal: c.Principal}
}

// NameBeside is like NameOf for any principal in r's tenant. It prefers the display name that r has, if any.
func (v *pageContext) NameBeside(r approvals.Review, principal string) namedUser {
	if name := r.DisplayNames[principal]; name != "" {
		return namedUser{Name: name, Principal: principal}
	}
	return v.NameOf(driver.Caller{Principal: principal, Tenant: r.Tenant, IdentityProvider: r.IdentityProvider})
}

// Value returns a form field or query parameter, trimmed, and with the browser's CRLF line breaks converted to LF.
func (v *pageContext) Value(name string) string {
	return strings.ReplaceAll(strings.TrimSpace(v.r.Form.Get(name)), "\r\n", "\n")
}

// Here returns the current path and query, relative to the console's prefix.
func (v *pageContext) Here() string { return strings.TrimPrefix(v.r.URL.RequestURI(), "/") }

// With returns a copy of v with different Data, to pass to a nested template.
func (v *pageContext) With(data any) *pageContext {
	part := *v
	part.Data = data
	return &part
}

// render executes a page template. It buffers the output, so that a template error can't leave a user deciding on an
// incomplete page.
func (v *pageContext) render(page, title string, data any) error {
	v.Title, v.Data = title, data
	var b bytes.Buffer
	if err := v.console.pages.ExecuteTemplate(&b, page+".html", v); err != nil {
		return err
	}
	v.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.w.WriteHeader(v.status)
	_, _ = v.w.Write(b.Bytes()) // fails only if the browser has disconnected
	return nil
}

func (v *pageContext) redirect(page string) error {
	http.Redirect(v.w, v.r, v.console.prefix+page, http.StatusSeeOther)
	return nil
}

// redisplayForm shows a form again, with the error that caused its rejection. It returns a server error (5xx) instead
// of showing it: the form would claim that nothing was recorded, but the write may have committed.
func (v *pageContext) redisplayForm(form pageHandler, err error) error {
	if v.status = driver.HTTPStatus(err); v.status >= http.StatusInternalServerError {
		return err
	}
	v.logFailure(err)
	v.Problem = capitalize(err.Error())
	return form(v)
}

// renderError responds with an error page. A server error's message can reveal host names and file paths, so it goes
// only to the log.
func (v *pageContext) renderError(err error) {
	v.logFailure(err)
	v.status, v.Live, v.Deciding = driver.HTTPStatus(err), false, false
	title, text := "That didn't work", capitalize(err.Error())
	switch {
	case errors.Is(err, driver.ErrNotFound):
		title, text = "Not found", "This doesn't exist, or you have no access to it."
	case driver.ReasonOf(err) == rules.ReasonStoreStopped:
		title, text = "The store is stopped", capitalize(rules.StoreStopped(driver.ErrUnavailable).Error())
	case v.status >= http.StatusInternalServerError:
		title, text = "Pawl is unavailable", "Try again in a moment. The server's log has the cause."
		if v.r.Method == http.MethodPost {
			text = "It isn't known whether this was recorded. Go back and load the page again to see. " + text
		}
	}
	if v.render("problem", title, text) != nil {
		http.Error(v.w, text, v.status)
	}
}

// logFailure logs a failed request. It includes the message only for server errors, because other messages can contain
// user data [S2].
func (v *pageContext) logFailure(err error) {
	level, attrs := slog.LevelInfo, []any{"page", v.r.Pattern, "reason", driver.ReasonOf(err)}
	if driver.HTTPStatus(err) >= http.StatusInternalServerError && !errors.Is(v.ctx.Err(), context.Canceled) {
		level, attrs = slog.LevelWarn, append(attrs, "error", err.Error())
	}
	v.console.backend.Log.Log(v.ctx, level, "pawl: a request to the console failed", attrs...)
}
