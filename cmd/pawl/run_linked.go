package main

import (
	"context"
	"encoding/json"
	"errors"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// When a kind gains or loses its rule, a job changes between --key ID and --ask --grant ID. Pawl links a key with a
// request only if their intents are equal, and only --ask adds the command to the details. This file therefore reads
// the key's status with the other form's intent [Q16, Q20].

// findLinkedRun returns the operation that the other form of this run has started, unless it has failed. It returns a
// zero operation if there is none, and a provisional error if an approved request can still start it.
func (c *runCommand) findLinkedRun(ctx context.Context, b backend, r api.Request) (pawl.Operation, error) {
	key, intent, err := c.linkedKey(ctx, b, r)
	if err != nil || key == "" {
		return pawl.Operation{}, err
	}
	op, err := b.Status(ctx, api.Request{Under: api.Under{"key": key}, Intent: &intent, From: r.From})
	switch {
	case rules.IsUnused(err):
		return pawl.Operation{}, rules.KeyAwaitsRequest(key)
	case errors.Is(err, driver.ErrNotFound), errors.Is(err, driver.ErrKeyReused), op.Status == pawl.StatusFailed:
		return pawl.Operation{}, nil
	}
	return op.ToPublic(), err
}

// linkedKey returns this run's ID, and the intent of its other form. The key is "" if there is no such form.
func (c *runCommand) linkedKey(ctx context.Context, b backend, r api.Request) (key string, _ api.Intent, _ error) {
	if c.Ask && !c.hasDerivedID && rules.CheckID("", c.Grant) == nil { // Ask reports an invalid ID
		intent, _, err := withoutCommand(*r.Intent)
		return c.Grant, api.Intent{Kind: intent.Kind, Details: []byte(intent.Details)}, err
	}
	if rules.CheckID("", c.Key) != nil {
		return "", api.Intent{}, nil
	}
	// A key doesn't compare commands, so the request's command is read instead of assumed.
	review, err := b.Review(ctx, c.Key, r.Caller)
	if errors.Is(err, driver.ErrNotFound) || rules.IsUnsupported(err) { // [C1]
		return "", api.Intent{}, nil
	}
	if err != nil {
		return "", api.Intent{}, err
	}
	requested := api.Intent{Kind: review.Kind, Details: review.Details}
	plain, hadCommand, err := withoutCommand(requested)
	if err != nil || !hadCommand { // the admission itself compares such a request
		return "", api.Intent{}, err
	}
	own, err := rules.NewIntent(r.Intent.Kind, r.Intent.Details)
	if err != nil || own != plain {
		return "", api.Intent{}, err
	}
	return c.Key, requested, nil
}

// withoutCommand returns an intent without the field that --ask adds to its details, and whether it had that field.
func withoutCommand(intent api.Intent) (_ driver.Intent, hadCommand bool, _ error) {
	var fields map[string]json.RawMessage
	if err := json.Unmarshal(intent.Details, &fields); err != nil {
		return driver.Intent{}, false, err
	}
	_, hadCommand = fields["command"]
	delete(fields, "command")
	details, err := json.Marshal(fields)
	if err != nil {
		return driver.Intent{}, false, err
	}
	plain, err := rules.NewIntent(intent.Kind, details)
	return plain, hadCommand, err
}
