package console

import (
	"cmp"
	"strings"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// review is a request for approval, as one person sees it.
type review struct{ approvals.Review }

func (r review) Intent() driver.Intent {
	return driver.Intent{Kind: r.Kind, Details: string(r.Details)}
}

func (r review) Asker() driver.Caller {
	return driver.Caller{Principal: r.For, Tenant: r.Tenant, IdentityProvider: r.IdentityProvider}
}

// Named returns a principal along with what people call that person. The principal stays, because a display name needn't be unique.
func (r review) Named(principal string) string {
	if name := r.DisplayNames[principal]; name != "" {
		return name + " (" + principal + ")"
	}
	return principal
}

// Canceled reports whether a tool call waits although its client no longer does.
func (r review) Canceled() bool { return r.Status == rules.RequestWaiting && !r.CanceledAt.IsZero() }

func (r review) State() state {
	switch r.Status {
	case rules.RequestWaiting:
		return state{Word: r.Status, Tone: "ask", Headline: "Nothing runs until this is approved"}
	case rules.RequestApproved:
		return state{Word: r.Status, Tone: "live", Headline: "The action hasn't started yet"}
	case rules.RequestDenied, rules.RequestWithdrawn:
		return state{Word: r.Status, Tone: "off", Headline: "Nothing ran, and nothing will"}
	case rules.RequestExpired:
		return state{Word: r.Status, Tone: "off", Headline: "The action didn't start"}
	case "admitted", "unknown":
		return state{Word: "started", Tone: "live", Headline: "The outcome isn't known yet"}
	case "succeeded": // a request doesn't have the operation's marks, so its page can't say "once"
		return state{Word: r.Status, Tone: "done", Headline: "The action happened"}
	}
	return stateOf(r.Status)
}

// reviews returns one page of requests, those that wait first.
func (v *visit) reviews(f approvals.Filter) (page []review, next string, err error) {
	if v.Now, err = v.session.Now(v.ctx); err != nil {
		return nil, "", err
	}
	list, err := v.session.Reviews(v.ctx, f, nil)
	for _, r := range list.Approvals {
		page = append(page, review{r})
	}
	v.Section = "inbox"
	return page, list.Next, err
}

func requests(v *visit) error {
	q, err := v.query()
	if err != nil {
		return err
	}
	page, next, err := v.reviews(approvals.Filter{Cursor: q.Cursor})
	if err != nil {
		return err
	}
	return v.show("requests", "Requests", struct {
		Requests []review
		Next     string
	}{page, v.sealCursor(next)})
}

func request(v *visit) (err error) {
	var p struct {
		review
		Earlier access.Earlier
		Follows followed
		Steps   []step
	}
	if p.Review, err = v.session.Review(v.ctx, v.r.PathValue("id"), nil); err != nil {
		return err
	}
	if p.OperationID != v.r.PathValue("id") { // an asker chooses a request's own ID, which can look like that of an operation
		return driver.ErrNotFound
	}
	if v.Now, err = v.session.Now(v.ctx); err != nil {
		return err
	}
	if v.Deciding = p.Seen != ""; v.Deciding {
		if p.Earlier, err = v.session.Earlier(v.ctx, p.OperationID); err != nil {
			return err
		}
	}
	if p.Follows, err = v.followedBy(p.Review); err != nil {
		return err
	}
	// A page with the buttons never changes under the person's finger.
	tone := p.State().Tone
	v.Section, v.Live = "inbox", !v.Deciding && v.Reloadable() && tone != "done" && tone != "off"
	p.Steps = stepsOf(p.Events, v.Zone)
	for i, s := range p.Steps {
		p.Steps[i].Who = p.Named(s.Who)
	}
	return v.show("request", "Request for approval", p)
}

// followed is the earlier tool call that a request names. It is zero if the person can't read that call.
type followed struct {
	review
	Resolved bool // by the yes to the later request
}

func (v *visit) followedBy(later approvals.Review) (followed, error) {
	if later.After == "" {
		return followed{}, nil
	}
	r, err := v.session.Review(v.ctx, later.After, nil)
	if class := driver.ClassOf(err); class == driver.ErrNotFound || class == driver.ErrInvalid { // or several tenants have the ID
		return followed{}, nil
	}
	if err != nil || !(review{r}).Asker().SameIdentity(review{later}.Asker()) {
		return followed{}, err
	}
	return followed{review: review{r}, Resolved: api.ResolvedBy(r, later)}, nil
}

func answer(v *visit) error {
	id, decision := v.r.PathValue("id"), v.Value("decision")
	if decision != "approve" && decision != "deny" || !strings.HasPrefix(v.Value("seen"), id+".") {
		return v.again(request, invalid("use one of the buttons of this page"))
	}
	if decision == "approve" && v.Value("warned") == "" {
		if e, err := v.session.Earlier(v.ctx, id); err != nil || e.State != "" {
			return v.again(request, cmp.Or(err, refused("the same action was approved or started while your page was open")))
		}
	}
	if _, err := v.session.Answer(v.ctx, api.Answer{Seen: v.Value("seen"), Approve: new(decision == "approve"), Why: v.Value("reason")}); err != nil {
		return v.again(request, err)
	}
	return v.redirect("requests/" + id)
}
