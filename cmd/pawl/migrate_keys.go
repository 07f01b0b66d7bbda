package main

import (
	"context"
	"slices"
	"strings"

	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/storeurl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
)

// checkKeyFlags rejects --keys-per-caller and --no-keys-per-caller where they can't apply.
func (c *migrateCommand) checkKeyFlags() error {
	switch {
	case c.KeysPerCaller != nil && c.Print:
		return driver.Errorf(driver.ErrInvalid, "--keys-per-caller can't be combined with --print; "+
			"for PostgreSQL's SQL, first run SET pawl_migration.keys_per_caller = 'KIND,none'")
	case c.NoKeysPerCaller != nil && (c.Create || c.From != nil || c.Print):
		return driver.Errorf(driver.ErrInvalid,
			"--no-keys-per-caller can't be combined with --create, --from, or --print; run it separately")
	}
	return storekit.CheckKeysPerCaller(c.KeysPerCaller)
}

// reportKeyScopes prints what --keys-per-caller and --no-keys-per-caller mean for the store's keys, so that a typo
// shows. It reads every key.
func (c *migrateCommand) reportKeyScopes(ctx context.Context, store storeurl.Address) error {
	if c.KeysPerCaller == nil && c.NoKeysPerCaller == nil {
		return nil
	}
	var callers storekit.KeyCallers
	declared, err := store.ScanKeys(ctx, storekit.KeyScan{Callers: &callers})
	if err != nil {
		return err
	}
	if len(declared) > 0 {
		display.Printf("Each caller has its own keys for these kinds: %s.\n", strings.Join(declared, ", "))
	}
	for _, kind := range declared {
		if callers.Describe(kind) == "" && !c.Create {
			display.Printf("The kind %s has no keys yet. If that is a typo, run pawl migrate --no-keys-per-caller %s\n",
				kind, kind)
		}
	}
	shared := c.NoKeysPerCaller
	if slices.Contains(c.KeysPerCaller, driver.NoOtherKinds) {
		shared = slices.Concat(shared, callers.Unlisted(slices.Concat(declared, shared)))
	}
	for _, kind := range shared {
		display.Printf("A key of the kind %s now runs once, so all but its first caller will be rejected.", kind)
		if names := callers.Describe(kind); names != "" {
			display.Printf(" The callers are %s.", names)
		}
		display.Printf("\n")
	}
	return nil
}
