package server

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"net/url"
	"reflect"
	"slices"
	"strings"
	"sync"
	"time"
	_ "time/tzdata" // for the zones of the console's readers; the container image has none

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/jwtauth"
	"github.com/pawl-go/pawl/service"
)

// routeConsole adds the console, if the configuration has one. Who may sign in follows each reload.
func (p *process) routeConsole(mux *http.ServeMux) error {
	c := p.started.Console
	if c.URL == "" {
		return nil
	}
	pages := &consoles{process: p}
	first, err := pages.current()
	if err != nil {
		return err
	}
	p.console = first
	public, err := url.Parse(strings.TrimSuffix(c.URL, "/"))
	if err != nil {
		return err
	}
	mux.HandleFunc("/console/", func(w http.ResponseWriter, r *http.Request) {
		current, err := pages.current()
		if err != nil {
			slog.ErrorContext(r.Context(), "pawl: the console is off until its configuration is corrected", "error", err)
			http.Error(w, "The console is off. The server's log says why.", http.StatusServiceUnavailable)
			return
		}
		// The console gets the browser's path. Without it, a prefix such as /approvals/ would hide the page with that name.
		r = r.Clone(r.Context())
		r.URL.Path = public.Path + strings.TrimPrefix(r.URL.Path, "/console")
		current.ServeHTTP(w, r)
	})
	return nil
}

// consoles creates a new console when a reload has changed the ways to sign in. A console keeps no sessions, so nothing is lost.
type consoles struct {
	process *process

	mu   sync.Mutex
	ways ways // of last
	last *console.Console
}

func (c *consoles) current() (*console.Console, error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	p := c.process
	people := p.callers.Load().people
	if c.last != nil && reflect.DeepEqual(c.ways, people.ways) {
		return c.last, nil
	}
	o := console.Options{
		URL:       p.started.Console.URL,
		Sentences: p.started.Console.Sentences,
		Links:     p.started.Console.Links,
		Tokens:    people.tokens,
		Lifetime:  people.lifetime,
	}
	if people.byIDToken != nil {
		o.OpenID = new(people.openID)
		o.OpenID.Authenticate = people.byIDToken
	}
	// A console needs one way to sign in. If none is left, byProxy refuses all people.
	if people.secrets != nil || !o.Tokens && o.OpenID == nil {
		o.User = func(r *http.Request) (service.Credential, error) { return people.byProxy(r.Header) }
	}
	next, err := console.New(p.api, o)
	if err != nil {
		return nil, err
	}
	c.ways = people.ways
	c.last = next
	return next, nil
}

// consoleLink returns the console's URL for notices. It is empty unless that URL has a host.
func consoleLink(c config.Console) string {
	if !strings.HasPrefix(c.URL, "https://") && !strings.HasPrefix(c.URL, "http://") {
		return ""
	}
	return c.URL
}

// askersLink returns the link for responses. Unlike one in a notice, it can be a path, because the asker knows the server.
func askersLink(c config.Config) string {
	if c.Notify.Link != "" || c.Console.URL == "" {
		return c.Notify.Link
	}
	return strings.TrimSuffix(c.Console.URL, "/") + "/requests/{id}"
}

// checkConsole finds credentials that can do more in the console than their configuration suggests.
func (a *callers) checkConsole(c config.Config, warn func(...string)) error {
	for _, secret := range a.people.secrets {
		if holder, ok := a.tokens[secret]; ok {
			return driver.Errorf(driver.ErrMisconfigured, "a token of the credential %q is also the secret of the console's proxy, so it can sign in as any person; create another secret", holder.Name)
		}
	}
	for _, name := range slices.Sorted(maps.Keys(c.Credentials)) {
		who := c.Credentials[name]
		audits := slices.Contains(who.Rights, service.Audit) || slices.Contains(who.Rights, service.Operate)
		if c.Console.Tokens && audits && who.Tenant != "" && who.Tenants == nil {
			warn(fmt.Sprintf("the credential %q sees all tenants, although it has a tenant; to limit it, add tenants: [%q]", name, who.Tenant))
		}
	}
	return nil
}

// people says who may use the console.
type people struct {
	ways
	byIDToken service.Authenticator // nil without OpenID Connect
}

// ways are the ways to sign in. They hold no functions, so that they can be compared.
type ways struct {
	lifetime time.Duration
	tokens   bool
	openID   console.OpenID
	proxy    config.Proxy
	secrets  []service.TokenHash // of the proxy; nil without one
}

// openPeople returns a usable value even with an error. That value lacks only the ways to sign in that are wrong.
func openPeople(c config.Config, last *callers, warn func(...string)) (people, error) {
	var p people
	hasWay := c.Console.Tokens || c.Console.HasOpenID() || c.Console.HasProxy()
	switch {
	case c.Console.URL == "" && hasWay:
		return p, driver.Errorf(driver.ErrMisconfigured, "console needs url")
	case c.Console.URL != "" && !hasWay:
		warn("nobody can sign in to the console; add one of tokens, openid, and proxy")
	}
	p.lifetime = c.Console.Lifetime
	p.tokens = c.Console.Tokens
	var wrongProxy, wrongOpenID error
	if c.Console.HasProxy() {
		wrongProxy = p.addProxy(c, warn)
	}
	if c.Console.HasOpenID() {
		wrongOpenID = p.addOpenID(c, last, warn)
	}
	return p, errors.Join(wrongProxy, wrongOpenID)
}

// addProxy changes nothing if it fails.
func (p *people) addProxy(c config.Config, warn func(...string)) error {
	err := c.CheckProxy()
	if err != nil {
		return err
	}
	secrets, err := TokensIn(c.Console.Proxy.SecretFile, warn)
	if err != nil {
		return err
	}
	p.proxy = c.Console.Proxy
	for _, s := range secrets {
		p.secrets = append(p.secrets, service.HashToken(s))
	}
	return nil
}

// addOpenID changes nothing if it fails. It keeps the cached keys of last, if the provider is the same.
func (p *people) addOpenID(c config.Config, last *callers, warn func(...string)) error {
	err := c.CheckOpenID()
	if err != nil {
		return err
	}
	o := c.Console.OpenID
	clientSecret, err := firstSecretIn(o.ClientSecretFile, warn)
	if err != nil {
		return err
	}
	cookieSecret, err := firstSecretIn(o.CookieSecretFile, warn)
	if err != nil {
		return err
	}
	if cookieSecret != "" && len(cookieSecret) < 32 {
		return driver.Errorf(driver.ErrMisconfigured, "the secret in %s is too short; use openssl rand -hex 32", o.CookieSecretFile)
	}
	provider := providerOf(o.Issuer, c.IdentityProviders[o.Issuer])
	provider.Audience = o.ClientID
	provider.Scopes = cmp.Or(o.RightsClaim, provider.Scopes)
	authenticate, err := jwtauth.New(provider)
	if err != nil {
		return err
	}
	if last != nil && reflect.DeepEqual(last.people.openID.Claims, &provider) {
		authenticate = last.people.byIDToken
	}
	p.byIDToken = authenticate
	p.openID = console.OpenID{
		Issuer:       o.Issuer,
		ClientID:     o.ClientID,
		ClientSecret: clientSecret,
		Scopes:       o.RequestScopes,
		Claims:       &provider,
		CookieSecret: cookieSecret,
		UserInfo:     o.UserInfo,
	}
	return nil
}

// firstSecretIn returns no secret for an empty path.
func firstSecretIn(path string, warn func(...string)) (string, error) {
	if path == "" {
		return "", nil
	}
	l, err := secretsIn(path, warn)
	if err != nil {
		return "", err
	}
	return l.Secrets[0], nil
}

func (p people) byProxy(h http.Header) (c service.Credential, err error) {
	if p.secrets == nil {
		return c, errors.New("the console has no way to sign in")
	}
	if !slices.Contains(p.secrets, service.HashToken(h.Get("Pawl-Proxy-Secret"))) {
		return c, errors.New("the request lacks the proxy's secret in the header Pawl-Proxy-Secret")
	}
	// If a proxy adds its header in place of replacing the browser's, there are two.
	once := []string{p.proxy.UserHeader, p.proxy.TenantHeader}
	if !p.proxy.RepeatedGroups {
		once = append(once, p.proxy.GroupsHeader)
	}
	for _, name := range once {
		if name != "" && (len(h.Values(name)) != 1 || h.Get(name) == "") {
			return c, fmt.Errorf("the proxy must send the header %s once", name)
		}
	}
	user := h.Get(p.proxy.UserHeader)
	groups := []string{user}
	if p.proxy.GroupsHeader != "" {
		groups = p.groupsIn(h)
	}
	return p.behindProxy(user, h.Get(p.proxy.TenantHeader), groups)
}

// behindProxy returns the credential of a person whom the proxy has named.
func (p people) behindProxy(user, tenant string, groups []string) (c service.Credential, _ error) {
	c.Caller = pawl.Caller{Principal: user, Tenant: tenant, IdentityProvider: p.proxy.IdentityProvider}
	if c.Limits = pawl.Limits(p.proxy.Limits); p.proxy.TenantHeader != "" {
		if c.Limits.Tenants != nil && !slices.Contains(c.Limits.Tenants, c.Caller.Tenant) {
			return service.Credential{}, fmt.Errorf("the tenant %.255q isn't one of the proxy's tenants", c.Caller.Tenant)
		}
		c.Limits.Tenants = []string{c.Caller.Tenant}
		c.OwnTenant = true
	}
	for _, group := range groups {
		group = strings.TrimSpace(group)
		if group != "" {
			c.Groups = append(c.Groups, group)
		}
		if rights, ok := p.proxy.Rights[group]; ok {
			c.Rights, c.Caller.Scopes = append(c.Rights, rights...), append(c.Caller.Scopes, group)
		}
	}
	return c, nil
}

// groupsIn splits a repeated header only on request, because a group's name can have commas, as in LDAP.
func (p people) groupsIn(h http.Header) (groups []string) {
	values := h.Values(p.proxy.GroupsHeader)
	if p.proxy.RepeatedGroups && p.proxy.GroupsSeparator == "" {
		return values
	}
	for _, value := range values {
		groups = append(groups, strings.Split(value, cmp.Or(p.proxy.GroupsSeparator, ","))...)
	}
	return groups
}
