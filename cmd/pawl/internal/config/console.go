package config

import (
	"time"

	"github.com/pawl-go/pawl/service"
)

// Console is the web console. It is off unless URL is set.
type Console struct {
	URL       string            `yaml:"url" help:"Where browsers find /console/ of this server, such as https://pawl.example/console/."`
	Tokens    bool              `yaml:"tokens,omitempty" help:"Let people sign in with a token of the HTTP API. The default is false."`
	OpenID    OpenID            `yaml:"openid,omitempty" help:"Let people sign in at an identity provider, with OpenID Connect."`
	Proxy     Proxy             `yaml:"proxy,omitempty" help:"Accept the people whom a proxy before Pawl has signed in."`
	Lifetime  time.Duration     `yaml:"lifetime,omitempty" help:"The longest time that a sign-in lasts. The default is 12h."`
	Sentences map[string]string `yaml:"sentences,omitempty" help:"How pages describe an action, by kind, such as Credit {amount} to {account}."`
}

// OpenID is the console's client at an identity provider.
type OpenID struct {
	Issuer           string   `yaml:"issuer" help:"One of identity_providers. Its claims, rights, and limits apply to the ID token."`
	ClientID         string   `yaml:"client_id" help:"The console's ID at the provider. Its redirect URI is the console's url with signed-in at the end."`
	ClientSecretFile string   `yaml:"client_secret_file,omitempty" help:"The file with the client's secret. A public client has none."`
	RequestScopes    []string `yaml:"request_scopes,omitempty" help:"The scopes to ask for besides openid, such as groups."`
	RightsClaim      string   `yaml:"rights_claim,omitempty" help:"The ID token's claim that gives rights, such as groups. The default is scopes of the identity provider."`
}

// Proxy is a proxy that signs people in, and names them in headers.
type Proxy struct {
	SecretFile       string                     `yaml:"secret_file" help:"The file with the secret that the proxy sends in the header Pawl-Proxy-Secret. While you replace it, the file can have both, one a line."`
	UserHeader       string                     `yaml:"user_header" help:"The header with the user's ID, such as X-Forwarded-User."`
	GroupsHeader     string                     `yaml:"groups_header,omitempty" help:"The header with the user's groups, separated by commas. Without it, the only group is the user's ID."`
	TenantHeader     string                     `yaml:"tenant_header,omitempty" help:"The header with the user's tenant. The user sees only that tenant, and tenants lists those that can sign in. By default, there are no tenants."`
	IdentityProvider string                     `yaml:"identity_provider,omitempty" help:"The users' identity provider."`
	Rights           map[string][]service.Right `yaml:"rights" help:"The rights that each group gives."`

	Limits `yaml:",inline"`
}

func (c Config) validateConsole(check func(ok bool, format string, args ...any)) {
	o, p := c.Console.OpenID, c.Console.Proxy
	openID, proxy := o.Issuer+o.ClientID != "", p.SecretFile+p.UserHeader != "" || p.Rights != nil
	check((c.Console.URL != "") == (c.Console.Tokens || openID || proxy), "console needs url, and one of tokens, openid, and proxy")
	check(!proxy || p.SecretFile != "" && p.UserHeader != "" && p.Rights != nil, "the console's proxy needs secret_file, user_header, and rights")
	provider, known := c.IdentityProviders[o.Issuer]
	check(!openID || known && o.ClientID != "", "the console's openid needs client_id, and an issuer that is one of identity_providers")
	check(!openID || o.RightsClaim+provider.Scopes != "", "the console's openid needs rights_claim, such as groups, because an ID token has no claim scope")
}
