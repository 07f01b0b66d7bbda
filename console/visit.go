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
	"github.com/pawl-go/pawl/service"
)

// visit is one request and its page. Templates use its exported fields and methods.
type visit struct {
	c       *Console
	w       http.ResponseWriter
	r       *http.Request
	ctx     context.Context
	who     service.Credential
	session *access.Session // nil until the person is signed in
	proof   proof           // of the browser's sign-in, if it has one
	status  int

	Title, Section string
	Zone           *time.Location
	Now            time.Time // the store's
	Live           bool      // the script keeps the page up to date
	Deciding       bool      // the page asks for a decision
	CanSignOut     bool
	Problem        string // why the form wasn't accepted
	Data           any
}

// action writes a response, or returns an error that becomes one.
type action func(*visit) error

// public serves an action to all people, but only for forms of the console itself.
func (c *Console) public(do action) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		v := &visit{c: c, w: w, r: r, ctx: r.Context(), status: http.StatusOK, Zone: zoneOf(r)}
		var err error
		switch {
		case c.origins.Check(r) != nil:
			err = refused("another site sent this form, so nothing was recorded")
		case r.ParseForm() != nil:
			err = invalid("the address or the form is invalid, or has more than %d KiB", largestForm>>10)
		default:
			err = do(v)
		}
		if err != nil {
			v.fail(err)
		}
	})
}

// private serves an action to people who are signed in and have a right. If that is empty, only the session's calls check rights.
func (c *Console) private(do action, right string) http.Handler {
	return c.public(func(v *visit) error {
		err := v.identify()
		if err != nil {
			return v.askToSignIn(err)
		}
		session, leave := c.entrance.Enter(v.w, v.who, v.proof.Token, right)
		defer leave()
		if v.session = session; session == nil {
			v.w.Header().Set("Retry-After", "1")
			v.status = http.StatusTooManyRequests
			return v.show("problem", "Too many requests", "Nothing was recorded. Wait a moment, and try again.")
		}
		if v.lacksAllRights() {
			return v.explainRights()
		}
		if right != "" && !v.May(right) {
			return session.Need(right)
		}
		if v.r.Method == http.MethodPost {
			return v.acceptForm(do)
		}
		v.restoreDraft()
		return do(v)
	})
}

func (v *visit) Base() string          { return v.c.prefix }
func (v *visit) Assets() string        { return v.c.prefix + v.c.assets }
func (v *visit) Realm() string         { return v.c.realm }
func (v *visit) SignedIn() bool        { return v.session != nil }
func (v *visit) User() string          { return cmp.Or(v.who.Caller.Principal, v.who.Name) }
func (v *visit) Tenant() string        { return v.who.Caller.Tenant }
func (v *visit) May(right string) bool { return v.session != nil && v.session.Need(right) == nil }
func (v *visit) Reloadable() bool      { return v.r.Method == http.MethodGet && v.status == http.StatusOK }

// DisplayName returns the name that the list of people has for the person, or else the principal.
func (v *visit) DisplayName() string {
	return cmp.Or(v.session.DisplayName(), v.User())
}

// NameOf returns the name that the list of people has for a caller, or else the principal.
func (v *visit) NameOf(c driver.Caller) named {
	return named{Name: v.session.NameOf(c), Principal: c.Principal}
}

// NameBeside is NameOf for a principal of a request's tenant, who needn't have a part in that request.
func (v *visit) NameBeside(r approvals.Review, principal string) named {
	if name := r.DisplayNames[principal]; name != "" {
		return named{Name: name, Principal: principal}
	}
	return v.NameOf(driver.Caller{Principal: principal, Tenant: r.Tenant, IdentityProvider: r.IdentityProvider})
}

// Value returns a field of the form or of the query. Browsers send a line break as two characters.
func (v *visit) Value(name string) string {
	return strings.ReplaceAll(strings.TrimSpace(v.r.Form.Get(name)), "\r\n", "\n")
}

// Here returns the page's address without the prefix.
func (v *visit) Here() string { return strings.TrimPrefix(v.r.URL.RequestURI(), "/") }

// With returns the visit with other data, for a part of a page.
func (v *visit) With(data any) *visit {
	part := *v
	part.Data = data
	return &part
}

// show writes a whole page or nothing, so that a person never decides on half of one.
func (v *visit) show(page, title string, data any) error {
	v.Title, v.Data = title, data
	var b bytes.Buffer
	if err := v.c.pages.ExecuteTemplate(&b, page+".html", v); err != nil {
		return err
	}
	v.w.Header().Set("Content-Type", "text/html; charset=utf-8")
	v.w.WriteHeader(v.status)
	_, _ = v.w.Write(b.Bytes()) // the browser has gone
	return nil
}

func (v *visit) redirect(page string) error {
	http.Redirect(v.w, v.r, v.c.prefix+page, http.StatusSeeOther)
	return nil
}

// again shows a form again, with the reason why it wasn't accepted. After other errors, it is unknown whether the store wrote.
func (v *visit) again(form action, err error) error {
	if v.status = driver.HTTPStatus(err); v.status >= http.StatusInternalServerError {
		return err
	}
	v.note(err)
	v.Problem = capitalize(err.Error())
	return form(v)
}

// fail shows an error. The text of a server's error can name hosts and files, so only the log gets it.
func (v *visit) fail(err error) {
	v.note(err)
	v.status, v.Live, v.Deciding = driver.HTTPStatus(err), false, false
	title, text := "That didn't work", capitalize(err.Error())
	switch {
	case errors.Is(err, driver.ErrNotFound):
		title, text = "Not found", "This doesn't exist, or you have no access to it."
	case v.status >= http.StatusInternalServerError:
		title, text = "Pawl can't answer now", "Try again in a moment. The server's log has the cause."
		if v.r.Method == http.MethodPost {
			text = "It isn't known whether this was recorded. Go back and load the page again to see. " + text
		}
	}
	if v.show("problem", title, text) != nil {
		http.Error(v.w, text, v.status)
	}
}

// note logs why a request failed. Only errors of the server are logged with their text [S2].
func (v *visit) note(err error) {
	level, attrs := slog.LevelInfo, []any{"page", v.r.Pattern, "reason", driver.ReasonOf(err)}
	if driver.HTTPStatus(err) >= http.StatusInternalServerError && !errors.Is(v.ctx.Err(), context.Canceled) {
		level, attrs = slog.LevelWarn, append(attrs, "error", err.Error())
	}
	v.c.entrance.Log.Log(v.ctx, level, "pawl: a request to the console failed", attrs...)
}
