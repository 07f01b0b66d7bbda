package storeurl

import (
	"errors"
	"net/url"
	"regexp"
	"strings"
)

// mongoParts splits a connection string into the scheme with the user, the hosts, and the rest.
var mongoParts = regexp.MustCompile(`^(mongodb(?:\+srv)?://(?:[^@/?#]*@)?)` +
	`((?:(?:\[[\w:.%]+\]|[^@/?#:,]+)(?::\d+)?,?)+)([/?][^@#]*)?$`)

// ParseURL parses a store URL or a MongoDB connection string. The latter isn't a valid URL: it can list several
// hosts, its password ends only at an @, and semicolons can separate its options.
func ParseURL(store string) (*url.URL, error) {
	if !strings.HasPrefix(store, "mongodb") {
		return url.Parse(store)
	}
	parts := mongoParts.FindStringSubmatch(store)
	if parts == nil {
		return nil, errors.New("the connection string is invalid")
	}
	u, err := url.Parse(parts[1] + "hosts" + strings.ReplaceAll(parts[3], ";", "&"))
	if err == nil {
		u.Host, err = url.PathUnescape(parts[2])
	}
	return u, err
}

// MaskPasswords replaces the passwords in a URL with xxxxx, and reports whether there were any. A URL that can't be
// parsed might contain a password, so it is hidden entirely and reported as having one.
func MaskPasswords(address string) (masked string, found bool) {
	return replacePasswords(address, "xxxxx")
}

// WithoutPasswords is like [MaskPasswords], but removes the passwords, so that the URL can be part of a command.
func WithoutPasswords(address string) string {
	address, _ = replacePasswords(address, "")
	return address
}

// replacePasswords removes the passwords if mask is empty.
func replacePasswords(address, mask string) (_ string, found bool) {
	if strings.HasPrefix(address, "sqlite:") {
		return address, false
	}
	u, err := ParseURL(address)
	if err != nil {
		return "(invalid)", true
	}
	if _, found = u.User.Password(); found && mask == "" {
		u.User = url.User(u.User.Username())
	} else if found {
		u.User = url.UserPassword(u.User.Username(), mask)
	}
	options := u.Query()
	for name, values := range options {
		if !isSecretOption(name, values) {
			continue
		}
		found = true
		options.Del(name)
		if mask != "" {
			options.Set(name, mask)
		}
	}
	u.RawQuery = options.Encode()
	return u.String(), found
}

// isSecretOption reports whether an option is a password, or lists MongoDB's mechanism properties with a session token.
func isSecretOption(name string, values []string) bool {
	return strings.Contains(strings.ToLower(name), "password") ||
		strings.Contains(strings.ToUpper(strings.Join(values, ",")), "AWS_SESSION_TOKEN")
}
