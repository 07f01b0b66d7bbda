package pawl

import (
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
)

// Core returns the handler's internal representation.
//
// Deprecated: Applications can't use the result.
func (h Handler) Core() (core.Handler, error) { return core.Unwrap(h), core.Unwrap(h).Err }

// Core returns the outcome's internal representation.
//
// Deprecated: Applications can't use the result.
func (o Outcome) Core() core.Outcome { return core.Outcome(core.Unwrap(o)) }

// Core returns the configuration's internal representation.
//
// Deprecated: Applications can't use the result.
func (c Config) Core() core.Config { return c.toCore() }

// Core returns the request's internal representation.
//
// Deprecated: Applications can't use the result.
func (r Request) Core() (core.Request, error) { return r.toCore() }

// OperationOf converts a store's record to an [Operation].
//
// Deprecated: Use [Gate.Get], or package admin.
func OperationOf(o driver.Operation) Operation { return operationOf(o) }
