package config

import (
	"cmp"
	"reflect"
	"slices"
	"time"

	"github.com/pawl-go/pawl/internal/rules"
)

const defaultConsoleLifetime = 12 * time.Hour // as in console.Options

// Restrict returns c, the running configuration, without the access that rejected doesn't grant too. A reload applies
// the result instead of a file that it has rejected [Q23]. If it ignored that file, a typo in one entry would preserve
// access that the operator had removed in another.
//
// A credential, user, or role keeps the token hashes, permissions, roles, tenants, and groups that both configurations
// list. After any other change, an entry or a sign-in method grants nothing. The rules and kinds stay those of c, but
// see [Config.SuspendedKinds].
//
// Only tls_client_ca is taken from rejected. A certificate grants nothing without a token, and keeping the former
// authority would preserve the access of its clients.
func (c Config) Restrict(rejected Config) Config {
	c.restricted = true
	c.suspended = sortedSet(c.suspended, c.kindsRestrictedBy(rejected))
	c.Credentials = narrowEntries(c.Credentials, rejected.Credentials, narrowCredential)
	c.IdentityProviders = narrowEntries(c.IdentityProviders, rejected.IdentityProviders, keepIfUnchanged)
	c.People = narrowEntries(c.People, rejected.People, narrowPerson)
	c.Roles = narrowEntries(c.Roles, rejected.Roles, narrowGroups)
	c.Console = narrowConsole(c.Console, rejected.Console)
	if !hasKey(c.IdentityProviders, c.Console.OpenID.Issuer) {
		c.Console.OpenID = OpenID{}
	}
	c.TLSClientCA = cmp.Or(rejected.TLSClientCA, c.TLSClientCA)
	return c
}

// IsRestricted reports whether c comes from Restrict, and so may lack entries that its file was meant to have.
func (c Config) IsRestricted() bool { return c.restricted }

// SuspendedKinds returns the kinds that a rejected file has deleted, or has given their first rule, sorted. They must
// start nothing until a valid file replaces c.
func (c Config) SuspendedKinds() []string { return c.suspended }

// kindsRestrictedBy returns the kinds of c that next no longer allows, and those that get their first rule in next.
func (c Config) kindsRestrictedBy(next Config) []string {
	allowed := next.AllowedKinds()
	deleted := slices.DeleteFunc(c.NamedKinds(), func(kind string) bool { return rules.Includes(allowed, kind) })
	return append(deleted, slices.DeleteFunc(next.KindsWithRules(), c.hasRuleFor)...)
}

// narrowEntries returns the entries that both maps have, with the values from narrow. It omits an entry if narrow
// returns false.
func narrowEntries[T any](running, rejected map[string]T, narrow func(running, rejected T) (T, bool)) map[string]T {
	kept := map[string]T{}
	for name, entry := range running {
		if !hasKey(rejected, name) {
			continue
		}
		if narrowed, ok := narrow(entry, rejected[name]); ok {
			kept[name] = narrowed
		}
	}
	return kept
}

func keepIfUnchanged[T any](running, rejected T) (T, bool) {
	return running, reflect.DeepEqual(running, rejected)
}

func narrowCredential(running, rejected Credential) (Credential, bool) {
	running.TokenHashes = intersection(running.TokenHashes, rejected.TokenHashes)
	running.Rights = intersection(running.Rights, rejected.Rights)
	running.Scopes = intersection(running.Scopes, rejected.Scopes)
	rejected.TokenHashes = running.TokenHashes
	rejected.Rights = running.Rights
	rejected.Scopes = running.Scopes
	return running, reflect.DeepEqual(running, rejected) && running.validate() == nil
}

// narrowPerson always keeps the entry. Without its aliases, the user could approve a request twice [Q3].
func narrowPerson(running, rejected Person) (Person, bool) {
	isSameUser := running.Tenant == rejected.Tenant &&
		slices.Equal(running.OtherNames, rejected.OtherNames) &&
		slices.Equal(running.IdentityProviders, rejected.IdentityProviders)
	if !isSameUser {
		rejected = Person{}
	}
	running.Roles = intersection(running.Roles, rejected.Roles)
	running.AnswersFor = intersection(running.AnswersFor, rejected.AnswersFor)
	return running, true
}

func narrowGroups(running, rejected []string) ([]string, bool) {
	groups := intersection(running, rejected)
	return groups, groups != nil
}

func narrowConsole(running, rejected Console) Console {
	running.Tokens = running.Tokens && rejected.Tokens
	if !reflect.DeepEqual(running.OpenID, rejected.OpenID) {
		running.OpenID = OpenID{}
	}
	if !reflect.DeepEqual(running.Proxy, rejected.Proxy) {
		running.Proxy = Proxy{}
	}
	if rejected.Lifetime >= time.Minute {
		running.Lifetime = min(rejected.Lifetime, cmp.Or(running.Lifetime, defaultConsoleLifetime))
	}
	return running
}

// intersection returns the values of a that b has too, or nil.
func intersection[T comparable](a, b []T) (both []T) {
	for _, value := range a {
		if slices.Contains(b, value) {
			both = append(both, value)
		}
	}
	return both
}
