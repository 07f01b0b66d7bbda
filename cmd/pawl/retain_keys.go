package main

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/driver"
)

type retainKeysCommand struct {
	storeFlags
	actorFlags
	Kind      string        `arg:"" help:"The kind of action. The Idempotency-Key middleware uses http.request."`
	Retention time.Duration `arg:"" help:"How long to keep the kind's operations that use idempotency keys after they settle, such as 24h. Use 0 to revert to RetainOperations."`
}

// Run sets the retention period of the kind's idempotency keys. Running instances don't have to be stopped.
func (c *retainKeysCommand) Run(ctx context.Context) error {
	return c.withStore(ctx, func(s driver.Store) error {
		if err := admin.RetainKeys(c.contextWithActor(ctx), s, c.Kind, c.Retention); err != nil {
			return err
		}
		if c.Retention == 0 {
			display.Printf("Keys of the kind %s are kept for RetainOperations, like other operations.\n", c.Kind)
			return nil
		}
		display.Printf("Keys of the kind %s are kept for %v after their outcome. "+
			"Then the same key runs a new action.\n", c.Kind, c.Retention)
		display.Warn("this also deletes the kind's operations that an operator resolved, with their history; " +
			"if an audit needs them, export them in time with pawl operations --csv")
		return nil
	})
}
