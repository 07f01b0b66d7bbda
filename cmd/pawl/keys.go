package main

import (
	"errors"

	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/server"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/storekit"
	"github.com/pawl-go/pawl/internal/text/readable"
	"github.com/pawl-go/pawl/jwtgrant"
)

type keysCommand struct {
	outputFlags
	Action string `arg:"" enum:"create,list,rotate,withdraw,public" help:"One of create, list, rotate (start signing with the next key), withdraw (reject all grants that a key signed), or public (print the public keys)."`
	File   string `arg:"" help:"The key file."`
	ID     string `arg:"" optional:"" help:"The ID of the key to withdraw."`
}

// Run applies the action to the key file, and then lists the keys. It never prints private keys.
func (c *keysCommand) Run() error {
	open := server.OpenKeys
	if c.Action == "create" {
		open = jwtgrant.OpenKeys
	}
	keys, err := open(c.File)
	if err != nil {
		return err
	}
	switch c.Action {
	case "rotate":
		err = keys.Rotate()
	case "withdraw":
		err = keys.Withdraw(c.ID)
		if errors.Is(err, driver.ErrNotFound) {
			err = driver.Errorf(driver.ErrNotFound,
				"%s has no key %q; pawl keys list %s shows its keys", c.File, c.ID, readable.QuoteWord(c.File))
		}
	case "public":
		set, err := keys.PublicSet()
		if err != nil {
			return err
		}
		return display.Raw(string(set) + "\n")
	}
	if err != nil {
		return err
	}
	list, err := keys.List()
	if err != nil && c.Action != "list" {
		return storekit.WrapPartial("the key file was updated", err)
	}
	if err != nil {
		return err
	}
	views := []any{}
	for _, k := range list {
		views = append(views, map[string]any{"id": k.ID, "state": k.State, "since": k.Since})
	}
	return c.print(views, display.SigningKeys(list))
}
