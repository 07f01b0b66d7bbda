package main

import (
	"net/http"
	"os"

	"github.com/pawl-go/pawl/idempotency"
)

// An optional fourth argument enables a feature that version 0.2 lacks.
func init() {
	switch os.Args[len(os.Args)-1] {
	case "--canonical":
		options = &idempotency.Options{Hooks: &idempotency.Hooks{Fingerprint: idempotency.Canonical}}
	case "--not-sent":
		handler = func(w http.ResponseWriter, r *http.Request) {
			idempotency.NotSent(r.Context())
			w.WriteHeader(http.StatusTooManyRequests)
		}
	}
}
