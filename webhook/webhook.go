// Package webhook receives webhooks from providers, and sends Pawl's notifications to your own systems.
//
// A provider is the external system that performs an action. If its response is lost, its webhook is often the first
// report of the outcome. [New] returns an HTTP handler that verifies one provider's webhooks, and records the outcomes:
//
//	verify, err := webhook.Signature("webhook-signature", secret)
//	http.Handle("POST /webhooks/payments", webhook.New(gate, verify, read, nil))
//
// The read function converts a webhook's body to a [pawl.Observation]. Write your own, or use [Fields] to extract the
// observation by JSON field paths.
//
// To notify a webhook endpoint, Slack, Mattermost, or Microsoft Teams about operations and approval requests, create a
// [Sender] with [NewSender], and call [Sender.Run].
package webhook

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"

	"github.com/google/uuid"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/intentjson"
)

// The body must be read before its signature can be verified. These limits restrict the memory that unauthenticated
// clients can use.
const (
	maxBody            = 1 << 20
	maxSmallBody       = 16 << 10 // most webhooks are smaller
	maxConcurrentLarge = 32       // concurrent bodies that exceed maxSmallBody or have an unknown length
)

// Reasons to ignore a webhook. They are expected, because providers also send unrelated events.
var (
	errNoOutcome = errors.New("no operation ID or no final status was found in it")
	errOtherKey  = errors.New("its idempotency key isn't an operation's ID")
)

// Reader extracts an operation's outcome from a webhook's body. If the webhook is about anything else, or the outcome
// isn't final, it returns the zero Observation.
//
// If it returns an error, the response is 500. The error's text is logged only if it has one of Pawl's error classes,
// such as [pawl.ErrInvalid], because other errors can quote the body.
type Reader func(body []byte) (pawl.Observation, error)

// Options configure the handler that [New] returns. A nil *Options selects the defaults.
type Options struct {
	Logger *slog.Logger // the default is slog.Default
}

// New returns a handler for one provider's webhooks. The handler checks the signature with verify, parses the body with
// read, and records the result with [pawl.Gate.Observe]. It responds with:
//   - 204 if the observation was recorded, or the webhook isn't about an operation of the observed intent's kind in
//     this store. A duplicate webhook changes nothing.
//   - 400 if the body is incomplete.
//   - 403 if the signature is invalid.
//   - 413 if the body is larger than 1 MiB.
//   - 500 if read fails, or the gate rejects the observation.
//   - 503 if the store is unavailable, or too many large webhooks arrive at once.
//
// Many providers retry a webhook after an error, but GitHub doesn't. The handler logs each webhook that it doesn't
// record.
func New(gate *pawl.Gate, verify Verifier, read Reader, o *Options) http.Handler {
	log := slog.Default()
	if o != nil && o.Logger != nil {
		log = o.Logger
	}
	largeSlots := make(chan struct{}, maxConcurrentLarge)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, err := http.StatusServiceUnavailable, errors.New("too many large webhooks arrive at the same time")
		if r.ContentLength >= 0 && r.ContentLength <= maxSmallBody {
			status, err = receiveWebhook(w, r, gate, verify, read)
		} else {
			select {
			case largeSlots <- struct{}{}:
				defer func() { <-largeSlots }() // also if verify or read panics
				status, err = receiveWebhook(w, r, gate, verify, read)
			default:
				w.Header().Set("Connection", "close") // otherwise, net/http waits for the unread body
			}
		}
		routeAttr := slog.String("call", r.Pattern)
		if errors.Is(err, errNoOutcome) || errors.Is(err, errOtherKey) {
			log.LogAttrs(r.Context(), slog.LevelInfo, "pawl: webhook ignored", routeAttr,
				slog.String("reason", err.Error()))
		} else if err != nil {
			log.LogAttrs(r.Context(), slog.LevelWarn, "pawl: webhook not recorded",
				routeAttr, slog.Int("status", status), slog.String("error", err.Error()))
		}
		if status == http.StatusServiceUnavailable {
			w.Header().Set("Retry-After", "1")
		}
		if status == http.StatusNoContent {
			w.WriteHeader(status)
			return
		}
		http.Error(w, http.StatusText(status), status)
	})
}

// receiveWebhook verifies, parses, and records a webhook. It returns the HTTP status, and an error if nothing was
// recorded. An ignored webhook has both an error and the status 204, so that the provider doesn't retry it.
func receiveWebhook(
	w http.ResponseWriter, r *http.Request, gate *pawl.Gate, verify Verifier, read Reader,
) (int, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		return http.StatusRequestEntityTooLarge, fmt.Errorf("the body has more than %d bytes", maxBody)
	} else if err != nil {
		return http.StatusBadRequest, errors.New("the body couldn't be read to its end")
	}
	if err := verify(r.Header, body); err != nil {
		return http.StatusForbidden, fmt.Errorf("the signature isn't valid: %w", err)
	}
	observation, err := read(body)
	if err != nil {
		if driver.ClassOf(err) == "" {
			err = fmt.Errorf("a %T", err) // log only the type, because the text can quote the body
		}
		return http.StatusInternalServerError, fmt.Errorf("the webhook can't be read: %w", err)
	}
	if observation.OperationID == "" {
		return http.StatusNoContent, errNoOutcome
	}
	if _, err := uuid.Parse(observation.OperationID); err != nil {
		return http.StatusNoContent, errOtherKey // another application made this provider call
	}
	if observation.Source == "" {
		observation.Source = "webhook"
	}
	return recordObservation(r.Context(), gate, observation)
}

func recordObservation(ctx context.Context, gate *pawl.Gate, o pawl.Observation) (int, error) {
	intent, err := intentjson.Encode(o.Intent)
	if err != nil {
		return http.StatusInternalServerError, err
	}
	// A provider can send every event to all of its endpoints, including those for other kinds.
	err = gate.Within(pawl.Limits{Kinds: []string{intent.Kind}}).Observe(ctx, o)
	switch driver.ClassOf(err) {
	case driver.ErrNotFound: // the operation belongs to another store or kind, or was deleted
		return http.StatusNoContent, err
	case driver.ErrUnavailable, driver.ErrNotConfirmed:
		return http.StatusServiceUnavailable, err
	}
	if err != nil {
		return http.StatusInternalServerError, err
	}
	return http.StatusNoContent, nil
}
