package pawl

import (
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
)

// Core returns an internal form.
//
// Deprecated: Programs can't use the result.
func (h Handler) Core() (core.Handler, error) { return core.Unseal(h), core.Unseal(h).Err }

// Core returns an internal form.
//
// Deprecated: Programs can't use the result.
func (o Outcome) Core() core.Outcome { return core.Outcome(core.Unseal(o)) }

// Core returns an internal form.
//
// Deprecated: Programs can't use the result.
func (c Config) Core() core.Config { return c.record() }

// Core returns an internal form.
//
// Deprecated: Programs can't use the result.
func (r Request) Core() (core.Request, error) { return r.record() }

// OperationOf returns a store's record as a gate does.
//
// Deprecated: Use [Gate.Get], or package admin.
func OperationOf(o driver.Operation) Operation { return operationOf(o) }
