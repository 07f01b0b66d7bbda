package console

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

type operationPage struct {
	access.Story
	Timeline timeline
	Outcome  string // that the form records
}

func (v *visit) story() (operationPage, error) {
	s, err := v.session.Story(v.ctx, v.r.PathValue("id"))
	v.Now, v.Section = s.Now, "operations"
	if s.Status == 0 {
		v.Section = "grants"
	}
	return operationPage{Story: s, Outcome: v.r.PathValue("outcome")}, err
}

func (v *visit) toOperation(p operationPage) error { return v.redirect("operations/" + p.ID.String()) }

func operation(v *visit) error {
	p, err := v.story()
	if err != nil {
		return err
	}
	r, err := v.readOther(p.ID.String())
	if err != nil {
		return err
	}
	var names map[string]string
	if r != nil && r.OperationID == p.ID.String() {
		names = r.DisplayNames
	}
	p.Timeline = timelineOf(p.Story, names, v.Zone)
	v.Live = !p.Status.Settled() && v.Reloadable()
	return v.show("operation", stateOf(p.State).Headline, p)
}

// Seen names the facts on which a person bases a resolution.
func (p operationPage) Seen() string {
	return fmt.Sprint(p.Status, p.Marks, p.Operation.MayHaveBeenCalled)
}

func askResolution(v *visit) error {
	p, err := v.story()
	switch {
	case err != nil:
		return err
	case p.Outcome == api.Succeeded && p.CanSucceed, p.Outcome == api.Failed && p.CanFail:
		v.Deciding = true
		return v.show("resolution", "Record the outcome", p)
	case v.Problem == "" || p.Operation.Status == p.Outcome && p.Operation.SettledBy == v.User(): // the back button, or a second click
		return v.toOperation(p)
	}
	return operation(v)
}

func resolve(v *visit) error {
	p, err := v.story()
	r := api.Resolution{Outcome: api.Outcome{Status: p.Outcome, Result: v.Value("result")}, Reason: v.Value("reason"), MayStillRun: v.Value("may_still_run") == "yes"}
	switch {
	case err != nil:
		return err
	case v.Value("seen") != p.Seen():
		err = &driver.Error{Class: driver.ErrRefused, Reason: rules.ReasonNotResolvable, Text: "the operation changed while your page was open; read it again"}
	case r.Reason == "":
		err = invalid("say how you found out")
	default:
		_, err = v.session.Resolve(v.ctx, p.ID.String(), r)
	}
	if err != nil {
		return v.again(askResolution, err)
	}
	return v.toOperation(p)
}

func askRevocation(v *visit) error {
	p, err := v.story()
	switch {
	case err != nil:
		return err
	case p.Revocation != nil:
		v.Deciding = true
		return v.show("revocation", "Revoke the grant", p)
	case v.Problem == "" || p.Status == driver.Revoked:
		return v.toOperation(p)
	}
	return operation(v)
}

func revoke(v *visit) error {
	p, err := v.story()
	switch {
	case err != nil:
		return err
	case p.Revocation == nil:
		err = refused("the grant was used in the meantime, or you may not revoke it")
	default:
		p.Revocation.Reason = v.Value("reason")
		err = v.session.Revoke(v.ctx, *p.Revocation)
	}
	if err != nil {
		return v.again(askRevocation, err)
	}
	return v.toOperation(p)
}

// difference is a member of the details that the provider reports with another value. The values are JSON.
type difference struct{ Name, Intended, Reported string }

func (p operationPage) Differences() (all []difference) {
	var intended, reported map[string]json.RawMessage
	if json.Unmarshal([]byte(p.Intent.Details), &intended) != nil || json.Unmarshal([]byte(p.Reported.Details), &reported) != nil {
		return nil
	}
	if p.Reported.Kind != p.Intent.Kind {
		all = append(all, difference{"kind of action", p.Intent.Kind, p.Reported.Kind})
	}
	for _, name := range slices.Sorted(maps.Keys(reported)) {
		all = append(all, difference{memberName(name), string(intended[name]), string(reported[name])})
	}
	return all
}
