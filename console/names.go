package console

import (
	"cmp"
	"fmt"
	"html/template"
	"regexp"
	"strings"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// A namedUser pairs a display name with a principal (user ID). Display names aren't unique, so pages also show the
// principal wherever identity matters.
type namedUser struct {
	Name, Principal string
	Unique          bool // the people list has Name for this user alone
}

var guid = regexp.MustCompile(`^(?i)[0-9a-f]{8}(-[0-9a-f]{4}){3}-[0-9a-f]{12}$`)

// Handle returns the principal to show next to the display name. It shortens a GUID to its first eight digits.
func (n namedUser) Handle() string {
	if guid.MatchString(n.Principal) {
		return n.Principal[:8]
	}
	return n.Principal
}

func (r requestView) Named(principal string) namedUser {
	return namedUser{Name: cmp.Or(r.DisplayNames[principal], principal), Principal: principal}
}

// Person returns n with Unique set.
func (v *pageContext) Person(n namedUser) namedUser {
	n.Unique = v.session.People().IsUniqueName(n.Name, n.Principal)
	return n
}

// ApproverOf returns the name of the user who issued a grant.
func (v *pageContext) ApproverOf(g *driver.Grant) namedUser {
	return v.NameOf(driver.Caller{Principal: g.By, Tenant: g.For.Tenant})
}

// IsForeign reports whether an identity provider is set, and isn't the reader's own.
func (v *pageContext) IsForeign(provider string) bool {
	return provider != "" && provider != v.credential.Caller.IdentityProvider
}

// Needs says whose approvals a pending request still needs, as in "you or Dana". If the people list has too few or too
// many candidates, it names the role instead.
func (v *pageContext) Needs(review approvals.Review) template.HTML {
	const maxNames = 5
	r := requestView{Review: review}
	var names []string
	if r.Allows("approve") {
		names = append(names, "you")
	}
	reader := v.session.People().Find(driver.Caller(v.credential.Caller))
	for _, principal := range r.Candidates {
		if reader != nil && reader.Name == principal {
			continue
		}
		who := v.Person(r.Named(principal))
		name := string(renderBrief(40, who.Name))
		if !who.Unique && who.Name != principal {
			name += " (" + string(renderText(who.Handle())) + ")"
		}
		names = append(names, name)
	}
	missing := max(1, r.People-len(r.Approved))
	switch {
	case r.Candidates == nil && missing == 1 && r.Allows("approve"):
		return "only your approval"
	case len(names) < missing || len(names) > maxNames,
		missing > 1 && rules.HasTwoSteps(r.Rule): // the candidates are only those of the first step
		return renderText(r.WaitsFor)
	case missing == 1:
		return template.HTML(joinNames(names, "or"))
	case missing == len(names):
		return template.HTML(joinNames(names, "and"))
	}
	return template.HTML(fmt.Sprintf("%d approvals from %s", missing, joinNames(names, "or")))
}

// ForfeitedRole returns the signed-in user's second role, for which approving now would leave the request to others.
func (v *pageContext) ForfeitedRole(review approvals.Review) string {
	return v.session.ForfeitedRole(review)
}

func joinNames(names []string, conjunction string) string {
	last := len(names) - 1
	if last < 2 {
		return strings.Join(names, " "+conjunction+" ")
	}
	return strings.Join(names[:last], ", ") + ", " + conjunction + " " + names[last]
}
