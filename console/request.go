package console

import (
	"errors"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

type requestPage struct {
	review
	Follows   followed
	Previous  *review // the request that the person has just answered or skipped
	Steps     []step
	StoppedBy string // empty unless the person may know it
}

// readRequest returns the request that the address names.
func (v *visit) readRequest() (review, error) {
	r, err := v.session.Review(v.ctx, v.r.PathValue("id"), nil)
	if err != nil {
		return review{}, err
	}
	if r.OperationID != v.r.PathValue("id") { // an asker chooses a request's own ID, which can look like that of an operation
		return review{}, driver.ErrNotFound
	}
	v.Section = "requests"
	v.Now, err = v.session.Now(v.ctx)
	return review{r}, err
}

// readOther returns nil if there is no ID, or if the person can't read its request.
func (v *visit) readOther(id string) (*review, error) {
	if id == "" {
		return nil, nil
	}
	r, err := v.session.Review(v.ctx, id, nil)
	if errors.Is(err, driver.ErrNotFound) || errors.Is(err, driver.ErrInvalid) { // or several tenants have the ID
		return nil, nil
	}
	if err != nil {
		return nil, err
	}
	return &review{r}, nil
}

func request(v *visit) error {
	r, err := v.readRequest()
	if err != nil {
		return err
	}
	p := requestPage{review: r, Steps: stepsOf(r.Events, r.DisplayNames, v.Zone)}
	p.Follows, err = v.followedBy(r)
	if err != nil {
		return err
	}
	p.StoppedBy, err = v.whoStopped(r)
	if err != nil {
		return err
	}
	p.Previous, err = v.readOther(v.Value("previous")) // the store says what the answer was, so a link can't claim one
	if err != nil {
		return err
	}
	v.Deciding = r.Seen != ""
	if v.Deciding {
		v.Section = "inbox"
	}
	// A page with the buttons never changes under the person's finger.
	tone := r.State().Tone
	v.Live = !v.Deciding && v.Reloadable() && tone != "done" && tone != "off"
	return v.show("request", "Request for approval", p)
}

// whoStopped returns who revoked a request's ID. Only the operation's history has that, so it needs the right audit.
func (v *visit) whoStopped(r review) (string, error) {
	if !r.Stopped() || !v.May(access.Audit) {
		return "", nil
	}
	story, err := v.session.Story(v.ctx, r.OperationID)
	if errors.Is(err, driver.ErrNotFound) { // a person can answer for a tenant whose operations they can't read
		return "", nil
	}
	if err != nil {
		return "", err
	}
	for _, e := range story.Events {
		if e.What == "revoked" {
			return e.Source, nil
		}
	}
	return "", nil
}

// followed is the earlier tool call that a request names. It is zero if the person can't read that call.
type followed struct {
	review
	Resolved bool // by the yes to the later request
}

func (v *visit) followedBy(later review) (followed, error) {
	r, err := v.readOther(later.After)
	if r == nil || !r.Asker().SameIdentity(later.Asker()) {
		return followed{}, err
	}
	return followed{review: *r, Resolved: api.ResolvedBy(r.Review, later.Review)}, nil
}

// MustConfirm reports whether a skip or an answer led to this page, even a refused one. The page's buttons then need a check mark
// first, so that no repeated click or key can answer what the person hasn't seen.
func (v *visit) MustConfirm() bool { return v.Value("previous") != "" || v.Problem != "" }

func answer(v *visit) error {
	id := v.r.PathValue("id")
	decision := v.Value("decision")
	seen := v.Value("seen")
	takesBack := seen == id && decision == "deny"
	switch {
	case decision != "approve" && decision != "deny", !takesBack && !strings.HasPrefix(seen, id+"."):
		return v.again(request, invalid("use one of the buttons of this page"))
	case v.MustConfirm() && !takesBack && v.Value("read") != "yes":
		return v.again(request, invalid("confirm that you have read this request"))
	}
	next := ""
	if !takesBack {
		next, _ = v.requestAfter(id) // before the answer takes this one from the list; a failure must not stop the answer
	}
	_, err := v.session.Answer(v.ctx, api.Answer{Seen: seen, Approve: new(decision == "approve"), Why: v.Value("reason")})
	if driver.ReasonOf(err) == access.ReasonSameAction {
		err = refused("the warning about the same action changed while your page was open; read it, and then decide")
	}
	if err != nil {
		return v.again(request, err)
	}
	if next == "" {
		return v.redirectWithFilters("requests/" + id)
	}
	return v.redirectWithFilters("requests/"+next, "previous", id)
}

// skip leads to the next request without an answer.
func skip(v *visit) error {
	next, err := v.requestAfter(v.r.PathValue("id"))
	if err != nil {
		return err
	}
	if next == "" {
		return v.redirectWithFilters("")
	}
	return v.redirectWithFilters("requests/"+next, "previous", v.r.PathValue("id"))
}

// requestAfter returns the request that follows one in the person's inbox, so that a skipped request doesn't come back at once.
// After the last one, or one that is far down, it returns the most urgent. It returns "" if no other one waits.
func (v *visit) requestAfter(id string) (string, error) {
	f, err := v.requestFilter()
	if err != nil {
		return "", err
	}
	f.Waiting = true
	f.Answerable = true
	f.Limit = 100
	list, err := v.session.Reviews(v.ctx, f, nil)
	if err != nil || len(list.Approvals) == 0 {
		return "", err
	}
	at := slices.IndexFunc(list.Approvals, func(r approvals.Review) bool { return r.OperationID == id })
	next := list.Approvals[(at+1)%len(list.Approvals)].OperationID
	if next == id {
		return "", nil
	}
	return next, nil
}

// ending is a way to end a request without an answer.
type ending struct {
	action      string // as in approvals.Review.Can
	Title       string
	NeedsReason bool
	do          func(v *visit, r review) error
}

func withdrawal() ending {
	return ending{
		action: "withdraw",
		Title:  "Withdraw the request",
		do: func(v *visit, r review) error {
			_, err := v.session.Withdraw(v.ctx, api.Withdrawal{ID: r.OperationID, Why: v.Value("reason")})
			return err
		},
	}
}

func stop() ending {
	return ending{
		action:      "revoke",
		Title:       "Stop the request",
		NeedsReason: true,
		do:          func(v *visit, r review) error { return v.session.Stop(v.ctx, r.OperationID, v.Value("reason")) },
	}
}

func (e ending) ask(v *visit) error {
	r, err := v.readRequest()
	switch {
	case err != nil:
		return err
	case r.Allows(e.action):
		v.Deciding = true
		return v.show("ending", e.Title, struct {
			review
			ending
		}{r, e})
	case v.Problem == "" || r.Status == rules.RequestWithdrawn: // the back button, or a second click
		return v.redirect("requests/" + r.OperationID)
	}
	return request(v)
}

func (e ending) record(v *visit) error {
	r, err := v.readRequest()
	if err != nil {
		return err
	}
	if err := e.do(v, r); err != nil {
		return v.again(e.ask, err)
	}
	return v.redirect("requests/" + r.OperationID)
}
