package desk

import (
	"net/mail"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
)

// Pawl can't tell whether two unrelated names belong to one user. A team that declares its email domain has both sides
// of an approval named in a form that Pawl can compare [Q17].

var (
	domainName = regexp.MustCompile(`^[\pL\pN-]+(\.[\pL\pN-]+)*$`)

	// finalMailbox omits characters that RFC 5322 allows, but that identity providers put in front of an address.
	finalMailbox = regexp.MustCompile(`[\pL\pM\pN._'’+-]+$`)
)

// WithDomain returns a copy of p that has the domain of the users' email addresses, or none for "". It returns
// ErrMisconfigured if domain isn't a domain name.
func (p *People) WithDomain(domain string) (*People, error) {
	if domain != "" && (len(domain) > rules.MaxID || !domainName.MatchString(domain)) {
		return nil, driver.Errorf(driver.ErrMisconfigured,
			"people_domain is %.80q; it must be the part of your email addresses after the @, such as example.com",
			domain)
	}
	changed := *p
	changed.domain = strings.ToLower(domain)
	return &changed, nil
}

// Domain returns the domain of the users' email addresses, or "".
func (p *People) Domain() string { return p.domain }

// isAtDomain reports whether name has the syntax of an email address at the domain. A subdomain is another domain.
func (p *People) isAtDomain(name string) bool {
	parsed, err := mail.ParseAddress(name)
	return err == nil && parsed.Address == name && strings.HasSuffix(strings.ToLower(name), "@"+p.domain)
}

// findInnerAddress returns the address at the domain with which a name ends, such as alice@example.com in Auth0's
// google-apps|alice@example.com. If that address has a plus sign, tag is the address after the last one. [Q3]
func (p *People) findInnerAddress(name string) (address, tag string) {
	at := strings.LastIndex(name, "@")
	if at < 0 || strings.ToLower(name[at+1:]) != p.domain {
		return "", ""
	}
	mailbox := finalMailbox.FindString(name[:at])
	if mailbox == "" {
		return "", ""
	}
	if plus := strings.LastIndex(mailbox, "+"); plus >= 0 {
		tag = mailbox[plus+1:] + name[at:]
	}
	return mailbox + name[at:], tag
}

// LacksAddress reports whether the list has a domain, and an approver has no address there: not as the principal, not
// as the email address of their sign-in, and not in their entry. Pass "" for an email address that isn't verified.
func (p *People) LacksAddress(c driver.Caller, email string) bool {
	names := []string{c.Principal, email}
	if person := p.Find(c); person != nil {
		names = append(names, person.names()...)
	}
	return p.domain != "" && !slices.ContainsFunc(names, p.isAtDomain)
}

// checkKnownRequester returns an error if the requester's name could be an unknown alias of an approver.
func (p *People) checkKnownRequester(requester driver.Caller, r rule) error {
	name := requester.Principal
	if p.domain == "" || r.Free || r.requesterCanApprove() || p.HasName(name) || p.isAtDomain(name) {
		return nil
	}
	return errRefused(rules.ReasonUnknownRequester,
		"Pawl can't tell who %q is, so it couldn't prevent self-approval, and saved no request; "+
			"add this name to their other_names under people, and give only a service an entry of its own; "+
			"a new application can send their address at %s instead, "+
			"but under a new name, a user's earlier idempotency keys are rejected", name, p.domain)
}

// checkKnownApprover returns an error if the approver could be the requester, under an address that Pawl doesn't know.
func (p *People) checkKnownApprover(user User, r rule) error {
	email := user.Email
	if user.Holder != user.Principal { // the address is that of the application that names the user
		email = ""
	}
	switch {
	case r.requesterCanApprove() || !p.LacksAddress(user.Caller, ""):
		return nil
	case p.LacksAddress(user.Caller, email):
		return errRefused("own",
			"Pawl knows no address of %q at %s, so it can't rule out self-approval; "+
				"have the identity provider send the email claim, or add the address to this user's entry in people; "+
				"for a user from another domain, reserve an unused address at %[2]s, and add that to the entry",
			user.Principal, p.domain)
	case user.EmailUnverified: // the user may have made it up
		return errRefused("own",
			"the email address of %q isn't verified, so Pawl can't rule out self-approval; "+
				"verify it at the identity provider and sign in again, or add it to this user's entry in people",
			user.Principal)
	}
	return nil
}
