package core

import "github.com/pawl-go/pawl/internal/rules"

// Sealed hides an internal value inside a public type. The public type embeds it under an unexported alias, and Pawl's
// other packages read it with Unseal, so the public API needs no accessor. No cryptography is involved.
//
// It is an array instead of a struct, because go-cmp would panic at an additional unexported field when users' tests
// compare outcomes.
type Sealed[T any] [1]T

func (s Sealed[T]) unseal() T { return s[0] }

func (s *Sealed[T]) seal(value T) { s[0] = value }

// SealInto sets the value inside a public type, such as pawl.Handler.
func SealInto[T any](s interface{ seal(T) }, value T) { s.seal(value) }

// Seal wraps value for embedding in a public type.
func Seal[T any](value T) Sealed[T] { return Sealed[T]{value} }

// Unseal returns the value inside a public type, such as pawl.Gate or approvals.Desk.
func Unseal[T any](s interface{ unseal() T }) T { return s.unseal() }

// Outcome is the return type of the deprecated pawl.Outcome.Core, whose signature must stay compatible.
type Outcome rules.Outcome
