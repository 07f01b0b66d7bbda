package console

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/pawl-go/pawl/internal/keyset"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/service"
)

// person is what a short cookie keeps of an ID token. Only a sealer with OpenID.CookieSecret vouches for it.
type person struct {
	Principal   string
	Subject     string   `json:",omitempty"`
	DisplayName string   `json:",omitempty"`
	Email       string   `json:",omitempty"`
	Username    string   `json:",omitempty"`
	Tenant      string   `json:",omitempty"`
	Generation  string   `json:",omitempty"`
	Groups      []string `json:",omitempty"` // only those that gave a right or a role at the sign-in
	OtherGroups bool     `json:",omitempty"`
	Unverified  bool     `json:",omitempty"`
	Until       int64    // the ID token's end; then the provider decides again whether the person may sign in
}

const longestName = 100 // bytes

func personOf(who service.Credential, expiry time.Time, givesRole func(group string) bool) *person {
	p := &person{
		Principal:  who.Caller.Principal,
		Subject:    who.Subject,
		Tenant:     who.Caller.Tenant,
		Generation: who.Caller.Generation,
		Unverified: who.Unverified,
		Until:      expiry.Add(keyset.ClockLeeway).Unix(),
	}
	if len(who.DisplayName) <= longestName { // a longer one would take the room of the groups
		p.DisplayName = who.DisplayName
	}
	if len(who.Email) <= rules.MaxID { // approvals ignore a longer name
		p.Email = who.Email
	}
	if len(who.Username) <= rules.MaxID {
		p.Username = who.Username
	}
	for _, group := range who.Groups {
		if slices.Contains(who.Caller.Scopes, group) || givesRole(group) {
			p.Groups = append(p.Groups, group)
		} else {
			p.OtherGroups = true
		}
	}
	return p
}

// recognize returns the credential that the present configuration gives to a person.
func (p *provider) recognize(who person) (service.Credential, error) {
	if now() >= who.Until {
		return service.Credential{}, refused("the ID token has expired")
	}
	groups := []any{}
	for _, group := range who.Groups {
		groups = append(groups, group)
	}
	// One claim can serve two purposes, such as the user and the only group. So the later lines replace the list.
	claims := map[string]any{p.groupsClaim(): groups}
	if p.Claims.Generation != "" && who.Generation != "" {
		claims[p.Claims.Generation] = who.Generation
	}
	if p.Claims.Tenant != "" {
		claims[p.Claims.Tenant] = who.Tenant
	}
	claims[cmp.Or(p.Claims.User, "sub")] = who.Principal

	c, err := p.Claims.Credential(claims)
	if err != nil {
		return service.Credential{}, err
	}
	c.Subject = who.Subject
	c.DisplayName = who.DisplayName
	c.Email = who.Email
	c.Username = who.Username
	c.Unverified = who.Unverified
	c.SignsPeopleIn = true
	return c, nil
}

// addUserInfo gives a person the groups from the userinfo endpoint. Only the ID token says who the person is.
func (p *provider) addUserInfo(ctx context.Context, who service.Credential, t tokens) (service.Credential, error) {
	info, err := p.userInfo(ctx, t)
	if err != nil {
		return service.Credential{}, err
	}
	claims := maps.Clone(t.claims)
	maps.Copy(claims, info)
	more, err := p.Claims.Credential(claims)
	if err != nil {
		return service.Credential{}, err
	}
	who.Groups = more.Groups
	who.Caller.Scopes = more.Caller.Scopes
	who.Unverified = who.Unverified || more.Unverified
	who.Email = cmp.Or(who.Email, more.Email)
	who.Username = cmp.Or(who.Username, more.Username)
	return who, nil
}

// hasSecret reports whether cookies are short. The provider can be nil.
func (p *provider) hasSecret() bool { return p != nil && p.CookieSecret != "" }

// groupsClaim is empty if only the authenticator knows the claim's name.
func (p *provider) groupsClaim() string {
	if p.Claims == nil {
		return ""
	}
	return cmp.Or(p.Claims.Scopes, "scope")
}

// settings returns all that decides what a person's cookie holds. If one of them changes, short cookies end.
func (p *provider) settings() string {
	c := p.Claims
	return strings.Join([]string{p.Issuer, p.ClientID, c.User, c.Tenant, c.Generation, c.Scopes, strconv.FormatBool(p.UserInfo)}, "\x00")
}
