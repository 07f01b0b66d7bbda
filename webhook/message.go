package webhook

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
)

// message is one notice on its way.
type message struct {
	id       string // the same in each attempt
	event    string
	attempts int
	data     data
	request  *desk.Notice // nil for an operation
	answer   func(ctx context.Context, problem string, pause time.Duration) error

	settledAt time.Time // of an operation
}

type data struct {
	ID        string `json:"id"`
	Kind      string `json:"kind"`
	Tenant    string `json:"tenant,omitempty"`
	Status    string `json:"status"`
	Link      string `json:"link,omitempty"`
	Approvals *tally `json:"approvals,omitempty"`
}

type tally struct {
	Given  int `json:"given"`
	Needed int `json:"needed"`
}

const ofRequest = "request_"

func isOfRequest(event string) bool { return strings.HasPrefix(event, ofRequest) }

// take takes some of the notices that are due. skipped counts those that need no webhook.
func (s *Sender) take(ctx context.Context) (taken []message, skipped int, _ error) {
	requests, skipped, requestsErr := s.takeRequests(ctx, desk.Audience{Events: s.events}, sendAtOnce)
	operations, operationsErr := s.takeOperations(ctx, sendAtOnce)
	return append(requests, operations...), skipped, errors.Join(requestsErr, operationsErr)
}

func (s *Sender) takeRequests(ctx context.Context, a desk.Audience, limit int) (taken []message, skipped int, _ error) {
	if !slices.ContainsFunc(s.events, isOfRequest) {
		return nil, 0, nil
	}
	notices, skipped, err := s.requests.Take(ctx, a, limit, sendLease)
	for _, n := range notices {
		taken = append(taken, message{
			id:       fmt.Sprintf("%s_%s_%d", n.Event, n.ID, n.Number),
			event:    n.Event,
			attempts: n.Attempts,
			request:  &n,
			data: data{
				ID:        n.ID.String(),
				Kind:      n.Kind,
				Tenant:    n.Tenant,
				Status:    n.Status,
				Link:      strings.ReplaceAll(s.links.request, "{id}", n.ID.String()),
				Approvals: &tally{Given: n.Approved, Needed: n.People},
			},
			answer: func(ctx context.Context, problem string, pause time.Duration) error {
				return s.requests.Answer(ctx, n, problem, pause)
			},
		})
	}
	return taken, skipped, err
}

func (s *Sender) takeOperations(ctx context.Context, limit int) (taken []message, _ error) {
	events := slices.DeleteFunc(slices.Clone(s.events), isOfRequest)
	if len(events) == 0 {
		return nil, nil
	}
	notices, err := s.notifier.TakeNotices(ctx, events, limit, sendLease)
	for _, n := range notices {
		o := n.Operation
		taken = append(taken, message{
			id:        n.Event + "_" + o.ID.String(),
			event:     n.Event,
			attempts:  n.Attempts,
			settledAt: o.SettledAt,
			data: data{
				ID:     o.ID.String(),
				Kind:   o.Intent.Kind,
				Tenant: o.Caller.Tenant,
				Status: o.Status.String(),
				Link:   strings.ReplaceAll(s.links.operation, "{id}", o.ID.String()),
			},
			answer: func(ctx context.Context, problem string, pause time.Duration) error {
				return s.notifier.AnswerNotice(ctx, n, problem, pause)
			},
		})
	}
	return taken, err
}

// needsPerson reports whether a message is about an operation that waits for a person now.
func (m message) needsPerson() bool {
	waits := m.data.Status == driver.NeedsReconciliation.String() || m.data.Status == driver.Conflict.String()
	return m.event == driver.EventWaiting && waits
}

// body returns the body of a signed webhook.
func (m message) body(now time.Time) ([]byte, error) {
	name := "operation." + m.event
	if rest, ok := strings.CutPrefix(m.event, ofRequest); ok {
		name = "request." + rest
	}
	return json.Marshal(struct {
		Type      string    `json:"type"`
		Timestamp time.Time `json:"timestamp"`
		Data      data      `json:"data"`
	}{Type: name, Timestamp: now.UTC(), Data: m.data})
}
