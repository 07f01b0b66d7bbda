package main

import (
	"cmp"
	"fmt"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/driver"
)

// selection returns the flags that a suggested command needs to use the same store or server, each after a space. It
// omits passwords, and whatever comes from the environment.
func (f backendFlags) selection() string {
	flags := formatFlag("server", withoutPasswords(f.Server)) + formatFlag("store", withoutPasswords(f.Store))
	if f.Schema != os.Getenv("PAWL_SCHEMA") {
		flags += formatFlag("schema", f.Schema)
	}
	if f.Config != os.Getenv("PAWL_CONFIG") {
		flags += formatFlag("config", f.Config)
	}
	if f.Dev {
		flags += " --dev"
	}
	return flags
}

// formatFlag returns a space and a flag with its quoted value, or "" if the value is empty.
func formatFlag(name, value string) string {
	switch {
	case value == "":
		return ""
	case strings.HasPrefix(value, "-"):
		return " --" + name + "=" + quoteForShell(value)
	}
	return " --" + name + " " + quoteForShell(value)
}

var userPassword = regexp.MustCompile(`^([\w+]+://[^:/]*):[^/]*@`)

// withoutPasswords removes the secrets from a URL. Package url can't parse the host lists of a database's URL.
func withoutPasswords(address string) string {
	if strings.HasPrefix(address, "sqlite:") {
		return address
	}
	address, query, _ := strings.Cut(userPassword.ReplaceAllString(address, "$1@"), "?")
	options := strings.FieldsFunc(query, func(r rune) bool { return r == '&' || r == ';' })
	options = slices.DeleteFunc(options, func(option string) bool {
		name, _, hasValue := strings.Cut(option, "=")
		name, err := url.QueryUnescape(name)
		name = strings.ToLower(name)
		// MongoDB's mechanism properties can hold a session token.
		return err != nil || !hasValue || strings.HasSuffix(name, "password") || name == "authmechanismproperties"
	})
	return strings.TrimSuffix(address+"?"+strings.Join(options, "&"), "?")
}

// explainMissingRule adds the steps for creating an approval rule to an error that says that kind has none.
func (f backendFlags) explainMissingRule(err error, kind string) error {
	if driver.ReasonOf(err) != "no_rule" {
		return err
	}
	if server, _ := f.serverURL(); server != "" {
		return fmt.Errorf("%w: in the server's configuration file, add {kind: %s} to the list under approvals, "+
			"or restart pawl serve --dev with --ask %[2]s", err, kind)
	}
	if f.usesConfigFile() {
		return fmt.Errorf("%w: in the configuration file, add {kind: %s} to the list under approvals", err, kind)
	}
	const steps = "%w. Rules are in a configuration file, so save these lines as pawl.yaml:\n" +
		"  store: %s\n  approvals: [{kind: %s}]\n" +
		"Run pawl migrate --config pawl.yaml, and then use --config pawl.yaml instead of --dev or --store"
	store := "sqlite:pawl.db" // a rule is permanent, so keep it out of the shared development store
	if !f.usesDevStore() {
		store = withoutPasswords(cmp.Or(f.Store, os.Getenv("PAWL_STORE")))
	}
	return fmt.Errorf(steps, err, store, kind)
}
