package config

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/service"
)

// Console is the web console. It is off unless URL is set.
type Console struct {
	URL       string            `yaml:"url" help:"Where browsers find /console/ of this server, such as https://pawl.example/console/."`
	Tokens    bool              `yaml:"tokens,omitempty" help:"Let people sign in with a token of the HTTP API. The default is false."`
	OpenID    OpenID            `yaml:"openid,omitempty" help:"Let people sign in at an identity provider, with OpenID Connect."`
	Proxy     Proxy             `yaml:"proxy,omitempty" help:"Accept the people whom a proxy before Pawl has signed in."`
	Lifetime  time.Duration     `yaml:"lifetime,omitempty" help:"The longest time that a sign-in lasts. The default is 12h."`
	Sentences map[string]string `yaml:"sentences,omitempty" help:"How pages describe an action, by kind, such as Credit {money(amount, currency)} to {account}."`
	Links     map[string]string `yaml:"links,omitempty" help:"The link from an action to its ticket, by kind, such as https://tickets.example/browse/{$id}."`
}

// OpenID is the console's client at an identity provider.
type OpenID struct {
	Issuer           string   `yaml:"issuer" help:"One of identity_providers. Its claims, rights, and limits apply to the ID token."`
	ClientID         string   `yaml:"client_id" help:"The console's ID at the provider. Its redirect URI is the console's url with signed-in at the end."`
	ClientSecretFile string   `yaml:"client_secret_file,omitempty" help:"The file with the client's secret. A public client has none."`
	RequestScopes    []string `yaml:"request_scopes,omitempty" help:"The scopes to ask for besides openid, such as groups."`
	RightsClaim      string   `yaml:"rights_claim,omitempty" help:"The ID token's claim that gives rights, such as groups. The default is scopes of the identity provider."`
	CookieSecretFile string   `yaml:"cookie_secret_file,omitempty" help:"The file with a secret of at least 32 bytes, the same on all servers. By default, the cookie has the whole ID token, which proxies refuse if it has many groups."`
	UserInfo         bool     `yaml:"userinfo,omitempty" help:"If the ID token lacks rights_claim, read that claim from the provider's userinfo endpoint. It needs cookie_secret_file. The default is false."`
}

// Proxy is a proxy that signs people in, and names them in headers.
type Proxy struct {
	SecretFile       string                     `yaml:"secret_file" help:"The file with the secret that the proxy sends in the header Pawl-Proxy-Secret. While you replace it, the file can have both, one a line."`
	UserHeader       string                     `yaml:"user_header" help:"The header with the user's ID, such as X-Forwarded-User."`
	GroupsHeader     string                     `yaml:"groups_header,omitempty" help:"The header with the user's groups. Without it, the only group is the user's ID."`
	GroupsSeparator  string                     `yaml:"groups_separator,omitempty" help:"What separates the groups in groups_header, in at most 8 bytes. The default is a comma, or none with repeated_groups."`
	RepeatedGroups   bool                       `yaml:"repeated_groups,omitempty" help:"The proxy sends groups_header once for each group. Set this only if it deletes that header from the browser's request. The default is false."`
	TenantHeader     string                     `yaml:"tenant_header,omitempty" help:"The header with the user's tenant. The user sees only that tenant, and tenants lists those that can sign in. By default, there are no tenants."`
	IdentityProvider string                     `yaml:"identity_provider,omitempty" help:"The users' identity provider."`
	Rights           map[string][]service.Right `yaml:"rights" help:"The rights that each group gives."`

	Limits `yaml:",inline"`
}

// validateConsole leaves out each mistake that an operator can make by deleting lines, so that a reload still ends that access.
// The server finds these with CheckOpenID and CheckProxy.
func (c Config) validateConsole(check func(ok bool, format string, args ...any)) {
	check(c.Console.Lifetime == 0 || c.Console.Lifetime >= time.Minute, "the console's lifetime must be at least 1m")
	check(len(c.Console.Proxy.GroupsSeparator) <= 8, "the groups_separator of the console's proxy must have at most 8 bytes")
}

// HasOpenID reports whether the console has keys for OpenID Connect, even if they are incomplete.
func (c Console) HasOpenID() bool { return c.OpenID.Issuer != "" || c.OpenID.ClientID != "" }

// HasProxy reports whether the console has keys for a proxy, even if they are incomplete.
func (c Console) HasProxy() bool {
	return c.Proxy.SecretFile != "" || c.Proxy.UserHeader != "" || c.Proxy.Rights != nil
}

// CheckOpenID returns what the console's OpenID Connect lacks.
func (c Config) CheckOpenID() error {
	o := c.Console.OpenID
	provider, known := c.IdentityProviders[o.Issuer]
	var lack string
	switch {
	case !known || o.ClientID == "":
		lack = "client_id, and an issuer that is one of identity_providers"
	case o.RightsClaim == "" && provider.Scopes == "":
		lack = "rights_claim, such as groups, because an ID token has no claim scope"
	case o.UserInfo && o.CookieSecretFile == "":
		lack = "cookie_secret_file for userinfo, because the provider doesn't sign these groups"
	default:
		return nil
	}
	return driver.Errorf(driver.ErrMisconfigured, "the console's openid needs %s", lack)
}

// CheckProxy returns what the console's proxy lacks.
func (c Config) CheckProxy() error {
	p := c.Console.Proxy
	if p.SecretFile == "" || p.UserHeader == "" || p.Rights == nil {
		return driver.Errorf(driver.ErrMisconfigured, "the console's proxy needs secret_file, user_header, and rights")
	}
	return nil
}
