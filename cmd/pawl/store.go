package main

import (
	"cmp"
	"context"
	"os"
	"path/filepath"
	"runtime"
	"strconv"

	"github.com/pawl-go/pawl/cmd/pawl/internal/config"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/storeurl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/spelling"
)

// storeFlags name the store that a command works on.
type storeFlags struct {
	Store  string `placeholder:"URL" help:"The store URL: sqlite:PATH, postgres://…, or mongodb://… The default is PAWL_STORE."`
	Schema string `env:"PAWL_SCHEMA" help:"The store's PostgreSQL schema or MongoDB collection. The default is pawl."`
	Config string `env:"PAWL_CONFIG" placeholder:"FILE" help:"The configuration file for pawl serve. Other commands read the store's location from it."`
	Dev    bool   `help:"Use the development store in your user data directory."`
}

func (f storeFlags) configured() bool { return f.Config != "" && !f.Dev }

// settings returns the configuration, with the flags over it.
func (f storeFlags) settings(listen string) (config.Config, error) {
	return config.Load(f.Config, map[string]string{"store": f.Store, "schema": f.Schema, "listen": listen})
}

// address returns the store that the flags, the configuration, or the environment name.
func (f storeFlags) address() (storeurl.Address, error) {
	name := cmp.Or(f.Store, os.Getenv("PAWL_STORE"))
	switch {
	case f.configured():
		c, err := f.settings("")
		if err != nil {
			return storeurl.Address{}, err
		}
		return c.StoreAddress(display.Warn)
	case f.Store == "" && f.Dev:
		folder, err := dataFolder()
		return storeurl.Address{Path: filepath.Join(folder, "dev.db")}, err
	case name == "" && os.Getenv("PAWL_SERVER") != "":
		return storeurl.Address{}, driver.Errorf(driver.ErrInvalid,
			"this command needs the store, and can't use PAWL_SERVER; name the store with --config, --store, or PAWL_STORE")
	case name == "":
		return storeurl.Address{}, driver.Errorf(driver.ErrInvalid, "name the store with --store or PAWL_STORE, or add --dev for the development store")
	}
	return storeurl.Parse(name, f.Schema)
}

// gateSettings returns the configuration. Without one, only the environment can turn on strict names, and there are no rules.
func (f storeFlags) gateSettings() (c config.Config, err error) {
	if f.configured() {
		return f.settings("")
	}
	text := cmp.Or(os.Getenv("PAWL_STRICT_NAMES"), "false")
	if c.StrictNames, err = strconv.ParseBool(text); err != nil {
		return c, driver.Errorf(driver.ErrMisconfigured, "PAWL_STRICT_NAMES is %q; it must be true or false", text)
	}
	return c, nil
}

// with opens a store that exists, calls do, and closes it.
func (f storeFlags) with(ctx context.Context, do func(driver.Store) error) error {
	a, err := f.address()
	if err != nil {
		return err
	}
	return a.With(ctx, do)
}

// dataFolder returns the user's folder for Pawl's data. It creates the folder.
func dataFolder() (string, error) {
	base, err := os.Getenv("XDG_DATA_HOME"), error(nil)
	switch {
	case base != "":
	case runtime.GOOS == "windows" || runtime.GOOS == "darwin":
		base, err = os.UserConfigDir()
	default:
		base, err = os.UserHomeDir()
		base = filepath.Join(base, ".local", "share")
	}
	folder := filepath.Join(base, "pawl")
	if err == nil {
		err = os.MkdirAll(folder, 0o700)
	}
	if err != nil {
		return "", driver.Errorf(driver.ErrMisconfigured, "cannot use the folder for Pawl's data: %w%s; set XDG_DATA_HOME, or use --store", err, spelling.Hint(base))
	}
	return folder, nil
}
