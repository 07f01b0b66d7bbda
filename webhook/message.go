package webhook

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
)

// message is one notice on its way.
type message struct {
	id       string // the same in each attempt
	event    string
	attempts int
	data     data
	text     string // for a chat
	answer   func(ctx context.Context, problem string, pause time.Duration) error
}

type data struct {
	ID     string `json:"id"`
	Kind   string `json:"kind"`
	Tenant string `json:"tenant,omitempty"`
	Status string `json:"status"`
	Link   string `json:"link,omitempty"`
}

const ofRequest = "request_"

// take takes some of the notices that are due. skipped counts those that need no webhook.
func (s *Sender) take(ctx context.Context) (taken []message, skipped int, err error) {
	events := slices.DeleteFunc(slices.Clone(s.events), func(event string) bool { return strings.HasPrefix(event, ofRequest) })
	var requests []driver.Known
	if len(events) < len(s.events) {
		requests, skipped, err = s.requests.Take(ctx, s.events, sendAtOnce, sendLease)
	}
	for _, k := range requests {
		q, status := k.Request, rules.RequestStatus(k)
		entry, event := desk.NextNotice(q)
		taken = append(taken, message{
			id: fmt.Sprintf("%s_%s_%d", event, q.ID, q.Told+1), event: event, attempts: q.Attempts, text: requestText(q, entry, status),
			data: data{q.ID.String(), q.Intent.Kind, q.For.Tenant, status, strings.ReplaceAll(s.link, "{id}", q.ID.String())},
			answer: func(ctx context.Context, problem string, pause time.Duration) error {
				return s.requests.Answer(ctx, q, problem, pause)
			},
		})
	}
	notices, failed := s.store.TakeNotices(ctx, events, sendAtOnce, sendLease)
	for _, n := range notices {
		o := n.Operation
		taken = append(taken, message{
			id: n.Event + "_" + o.ID.String(), event: n.Event, attempts: n.Attempts, text: operationText(n),
			data: data{ID: o.ID.String(), Kind: o.Intent.Kind, Tenant: o.Caller.Tenant, Status: o.Status.String()},
			answer: func(ctx context.Context, problem string, pause time.Duration) error {
				return s.store.AnswerNotice(ctx, n, problem, pause)
			},
		})
	}
	return taken, skipped, cmp.Or(err, failed)
}

func (m message) body(chat bool, now time.Time) ([]byte, error) {
	if chat {
		return json.Marshal(map[string]any{"text": strings.TrimSpace(m.text + "\n" + m.data.Link), "unfurl_links": false})
	}
	name := "operation." + m.event
	if rest, ok := strings.CutPrefix(m.event, ofRequest); ok {
		name = "request." + rest
	}
	return json.Marshal(struct {
		Type      string    `json:"type"`
		Timestamp time.Time `json:"timestamp"`
		Data      data      `json:"data"`
	}{name, now.UTC(), m.data})
}
