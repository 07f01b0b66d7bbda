package storehint

import (
	"context"

	"github.com/pawl-go/pawl/driver"
)

type keyReadKey struct{}

// WithKeyRead tells a store that the caller of Consider also needs the records under id, which it reads separately
// unless the store sets driver.Known.Key.
func WithKeyRead(ctx context.Context, id driver.OperationID) context.Context {
	return context.WithValue(ctx, keyReadKey{}, id)
}

// WantedKey returns the ID from [WithKeyRead], or false if ctx has none.
func WantedKey(ctx context.Context) (driver.OperationID, bool) {
	id, ok := ctx.Value(keyReadKey{}).(driver.OperationID)
	return id, ok
}
