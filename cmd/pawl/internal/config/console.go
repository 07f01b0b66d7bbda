package config

import (
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/service"
)

// Console configures the web console, which is disabled unless URL is set.
type Console struct {
	URL       string            `yaml:"url" help:"The URL at which browsers reach this server's console, such as https://pawl.example/console/."`
	Tokens    bool              `yaml:"tokens,omitempty" help:"Allow sign-in with an HTTP API token. The default is false."`
	OpenID    OpenID            `yaml:"openid,omitempty" help:"Allow sign-in through an identity provider, with OpenID Connect."`
	Proxy     Proxy             `yaml:"proxy,omitempty" help:"Accept users that a reverse proxy has authenticated."`
	Lifetime  time.Duration     `yaml:"lifetime,omitempty" help:"The maximum session duration. The default is 12h."`
	Sentences map[string]string `yaml:"sentences,omitempty" help:"Templates that describe an action, by kind, such as Credit {money(amount, currency)} to {account}."`
	Links     map[string]string `yaml:"links,omitempty" help:"URL templates that link an action to its ticket, by kind, such as https://tickets.example/browse/{$id}."`
}

// OpenID configures the console as an OpenID Connect client.
type OpenID struct {
	Issuer           string   `yaml:"issuer" help:"An issuer from identity_providers. Its claims, permissions, and restrictions apply to the ID token."`
	ClientID         string   `yaml:"client_id" help:"The console's client ID. Its redirect URI is the console's url followed by signed-in."`
	ClientSecretFile string   `yaml:"client_secret_file,omitempty" help:"The file containing the client secret. Omit it for a public client."`
	RequestScopes    []string `yaml:"request_scopes,omitempty" help:"The scopes to request in addition to openid. Include profile and email, which help to prevent self-approval."`
	RightsClaim      string   `yaml:"rights_claim,omitempty" help:"The ID token claim that determines permissions, such as groups. The default is the identity provider's scopes setting."`
	CookieSecretFile string   `yaml:"cookie_secret_file,omitempty" help:"The file containing a secret of at least 32 bytes that all servers share. Without it, the cookie holds the whole ID token, which proxies reject if it lists many groups."`
	UserInfo         bool     `yaml:"userinfo,omitempty" help:"Read the groups, email address, and names that the ID token lacks from the userinfo endpoint. If that fails while the groups or the address are missing, sign-in fails. Requires cookie_secret_file. The default is false."`
}

// Proxy describes a reverse proxy that authenticates console users and passes their identity in headers.
type Proxy struct {
	SecretFile       string                     `yaml:"secret_file" help:"The file containing the secret that the proxy sends in the Pawl-Proxy-Secret header. During rotation, it can contain both secrets, one per line."`
	UserHeader       string                     `yaml:"user_header" help:"The header containing the user ID, such as X-Forwarded-User."`
	GroupsHeader     string                     `yaml:"groups_header,omitempty" help:"The header containing the user's groups. Without it, the only group is the user ID."`
	GroupsSeparator  string                     `yaml:"groups_separator,omitempty" help:"The separator in groups_header, at most 8 bytes. The default is a comma, or none with repeated_groups."`
	RepeatedGroups   bool                       `yaml:"repeated_groups,omitempty" help:"The proxy sends groups_header once per group. Set this only if the proxy strips that header from browser requests. The default is false."`
	TenantHeader     string                     `yaml:"tenant_header,omitempty" help:"The header containing the user's tenant. Users see only their tenant, and tenants restricts which tenants can sign in. By default, there are no tenants."`
	IdentityProvider string                     `yaml:"identity_provider,omitempty" help:"The users' identity provider."`
	Rights           map[string][]service.Right `yaml:"rights" help:"Maps groups to permissions."`

	Limits `yaml:",inline"`
}

// validateConsole deliberately accepts incomplete sign-in methods. An operator might remove access by deleting only
// some of a method's lines, and a reload must still apply that. The server detects and disables incomplete methods with
// CheckOpenID and CheckProxy.
func (c Config) validateConsole(check checker) {
	check(c.Console.Lifetime == 0 || c.Console.Lifetime >= time.Minute, "the console's lifetime must be at least 1m")
	check(len(c.Console.Proxy.GroupsSeparator) <= 8,
		"the groups_separator of the console's proxy must have at most 8 bytes")
}

// HasOpenID reports whether OpenID Connect is configured, even if incompletely.
func (c Console) HasOpenID() bool { return c.OpenID.Issuer != "" || c.OpenID.ClientID != "" }

// HasProxy reports whether proxy authentication is configured, even if incompletely.
func (c Console) HasProxy() bool {
	return c.Proxy.SecretFile != "" || c.Proxy.UserHeader != "" || c.Proxy.Rights != nil
}

// CheckOpenID returns ErrMisconfigured if the console's OpenID Connect settings are incomplete.
func (c Config) CheckOpenID() error {
	o := c.Console.OpenID
	provider, known := c.IdentityProviders[o.Issuer]
	var missing string
	switch {
	case !known || o.ClientID == "":
		missing = "client_id, and an issuer that is one of identity_providers"
	case o.RightsClaim == "" && provider.Scopes == "":
		missing = "rights_claim, such as groups, because an ID token has no scope claim"
	case o.UserInfo && o.CookieSecretFile == "":
		missing = "cookie_secret_file for userinfo, because the provider doesn't sign these groups"
	default:
		return nil
	}
	return driver.Errorf(driver.ErrMisconfigured, "the console's openid needs %s", missing)
}

// CheckProxy returns ErrMisconfigured if the console's proxy settings are incomplete.
func (c Config) CheckProxy() error {
	p := c.Console.Proxy
	if p.SecretFile == "" || p.UserHeader == "" || p.Rights == nil {
		return driver.Errorf(driver.ErrMisconfigured, "the console's proxy needs secret_file, user_header, and rights")
	}
	return nil
}
