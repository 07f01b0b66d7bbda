// Package webhook receives the webhooks of providers, and records what they say about operations.
//
// If the response of a provider call was lost, the webhook is often the first to tell the outcome. New returns an HTTP
// handler for the webhooks of one provider:
//
//	verify, err := webhook.Signature("webhook-signature", secret)
//	http.Handle("POST /webhooks/payments", webhook.New(gate, verify, read, nil))
//
// The function read returns what a webhook says, as a [pawl.Observation]. For a program without code of its own for
// that, [Fields] finds it by the names of JSON fields.
//
// In the other direction, a [Sender] tells your own systems what needs attention.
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
)

// The limits of what is read before the signature can be checked. Anybody can send it.
const (
	maxBody     = 1 << 20
	smallBody   = 16 << 10 // most webhooks are smaller
	largeAtOnce = 32       // larger bodies at the same time
)

// The reasons to ignore a webhook. They are normal, because providers send events about other things too.
var (
	errNoOutcome = errors.New("no operation ID or no final status was found in it")
	errOtherKey  = errors.New("its idempotency key isn't an operation's ID")
)

// Reader returns what a webhook's body says about an operation. If the webhook is about anything else, or if the
// outcome isn't final, it returns an empty observation.
//
// After an error, the response is 500. The error's text is logged only if it has a class, because other
// texts can hold a part of the body.
type Reader func(body []byte) (pawl.Observation, error)

// Options are the options of a handler. Nil is the default.
type Options struct {
	Logger *slog.Logger // the default is slog.Default
}

// New returns a handler for the webhooks of one provider. It responds with
//   - 204, if the observation was recorded, or if the webhook isn't about an operation of this store. A repeated
//     webhook changes nothing.
//   - 403, if the signature isn't valid.
//   - 413, if the body has more than 1 MiB.
//   - 500, if the webhook can't be read, and 503, if the store can't be used now, or if many large webhooks arrive at the
//     same time.
//
// Many providers send a webhook again after an error, but GitHub doesn't. The handler logs each webhook that it doesn't record.
func New(gate *pawl.Gate, verify Verifier, read Reader, o *Options) http.Handler {
	log := slog.Default()
	if o != nil && o.Logger != nil {
		log = o.Logger
	}
	large := make(chan struct{}, largeAtOnce)
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		status, err := http.StatusServiceUnavailable, errors.New("too many large webhooks arrive at the same time")
		if r.ContentLength >= 0 && r.ContentLength <= smallBody {
			status, err = receive(w, r, gate, verify, read)
		} else {
			select {
			case large <- struct{}{}:
				status, err = receive(w, r, gate, verify, read)
				<-large
			default:
				w.Header().Set("Connection", "close") // otherwise, the server waits for the rest
			}
		}
		call := slog.String("call", r.Pattern)
		if errors.Is(err, errNoOutcome) || errors.Is(err, errOtherKey) {
			log.LogAttrs(r.Context(), slog.LevelInfo, "pawl: webhook ignored", call, slog.String("reason", err.Error()))
		} else if err != nil {
			log.LogAttrs(r.Context(), slog.LevelWarn, "pawl: webhook not recorded", call, slog.Int("status", status), slog.String("error", err.Error()))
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

// receive returns the status of the response, and why nothing was recorded.
func receive(w http.ResponseWriter, r *http.Request, gate *pawl.Gate, verify Verifier, read Reader) (int, error) {
	body, err := io.ReadAll(http.MaxBytesReader(w, r.Body, maxBody))
	if tooLarge := (*http.MaxBytesError)(nil); errors.As(err, &tooLarge) {
		return http.StatusRequestEntityTooLarge, fmt.Errorf("the body has more than %d bytes", maxBody)
	} else if err != nil {
		return http.StatusBadRequest, errors.New("the body couldn't be read to its end")
	}
	if err := verify(r.Header, body); err != nil {
		return http.StatusForbidden, fmt.Errorf("the signature isn't valid: %w", err)
	}
	o, err := read(body)
	if err != nil {
		if driver.ClassOf(err) == "" {
			err = fmt.Errorf("a %T", err)
		}
		return http.StatusInternalServerError, fmt.Errorf("the webhook can't be read: %w", err)
	}
	if o.OperationID == "" {
		return http.StatusNoContent, errNoOutcome
	}
	if _, err := uuid.Parse(o.OperationID); err != nil {
		return http.StatusNoContent, errOtherKey // another program's call
	}
	if o.Source == "" {
		o.Source = "webhook"
	}
	return record(r.Context(), gate, o)
}

func record(ctx context.Context, gate *pawl.Gate, o pawl.Observation) (int, error) {
	err := gate.Observe(ctx, o)
	switch driver.ClassOf(err) {
	case driver.ErrNotFound: // another store's call, or a deleted operation
		return http.StatusNoContent, err
	case driver.ErrUnavailable, driver.ErrNotConfirmed:
		return http.StatusServiceUnavailable, err
	}
	if err != nil {
		return http.StatusInternalServerError, err
	}
	return http.StatusNoContent, nil
}
