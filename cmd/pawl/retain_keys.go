package main

import (
	"context"
	"time"

	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/cmd/pawl/internal/display"
	"github.com/pawl-go/pawl/cmd/pawl/internal/providerfile"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/text/timetext"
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
			"Then the same key runs a new action.\n", c.Kind, timetext.DurationText(c.Retention))
		display.Warn("this also deletes the kind's operations that an operator resolved, with their history; " +
			"if an audit needs them, export them in time with pawl operations --csv")
		c.warnOfReusedIDs()
		return nil
	})
}

// warnOfReusedIDs warns that the provider can mistake a reused key's action for the earlier one, unless the kind is the
// middleware's or its provider file rules that out. Only a handler or worker itself knows whether it has a lookup.
func (c *retainKeysCommand) warnOfReusedIDs() {
	const risk = "a reused key gets the same operation ID, so the earlier action's record can settle the new action; " +
		"never reuse these keys, or make lookups and webhooks ignore older records " +
		"(record.created_at in a provider file)"
	loaded, _ := c.loadConfigOrDefault() // without a configuration, the kind is unknown
	kind := loaded.Kinds[c.Kind]
	switch recognizesID, err := providerfile.DeduplicatesOrLooksUp(kind); {
	case recognizesID:
		display.Warn("this kind has a lookup or a deduplicating provider, and " + risk)
	case err != nil || kind.ProviderFile == "" && c.Kind != rules.KindHTTPRequest:
		display.Warn("if this kind has a lookup or a deduplicating provider: " + risk)
	}
}
