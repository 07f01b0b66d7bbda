package core

import "github.com/pawl-go/pawl/internal/rules"

// Sealed holds a value that only this module can read. Public types embed it under an unexported name, so that their
// documentation needs no method for our own packages. It is an array, because go-cmp would panic at one more unexported field
// when the tests of users compare outcomes.
type Sealed[T any] [1]T

func (s Sealed[T]) unseal() T { return s[0] }

func (s *Sealed[T]) seal(value T) { s[0] = value }

// SealInto sets the value inside a public type, such as pawl.Handler.
func SealInto[T any](s interface{ seal(T) }, value T) { s.seal(value) }

// Seal returns a sealed value.
func Seal[T any](value T) Sealed[T] { return Sealed[T]{value} }

// Unseal returns the value inside a pawl.Gate, a pawl.Handler, or a pawl.Outcome.
func Unseal[T any](s interface{ unseal() T }) T { return s.unseal() }

// Outcome is the result of the deprecated pawl.Outcome.Core, whose signature is released.
type Outcome rules.Outcome
