package main

import (
	"cmp"
	"fmt"
	"os"
	"strings"

	"github.com/pawl-go/pawl/cmd/pawl/internal/storeurl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/text/readable"
)

// selection returns the flags that a suggested command needs to use the same store or server, each after a space. It
// omits passwords, and whatever comes from the environment.
func (f backendFlags) selection() string {
	flags := formatFlag("server", storeurl.WithoutPasswords(f.Server))
	flags += formatFlag("store", storeurl.WithoutPasswords(f.Store))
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
		return " --" + name + "=" + readable.QuoteWord(value)
	}
	return " --" + name + " " + readable.QuoteWord(value)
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
		"Then use --config pawl.yaml instead of --dev or --store%s"
	store := "sqlite:pawl.db" // a rule is permanent, so keep it out of the shared development store
	creation := ", after you create that store with pawl migrate --create --config pawl.yaml"
	if !f.usesDevStore() {
		creation = ""
		store = storeurl.WithoutPasswords(cmp.Or(f.Store, os.Getenv("PAWL_STORE")))
	}
	if readable.QuoteWord(store) != store { // in YAML, " #" would start a comment, and ": " a mapping
		store = "'" + strings.ReplaceAll(store, "'", "''") + "'"
	}
	return fmt.Errorf(steps, err, store, kind, creation)
}
