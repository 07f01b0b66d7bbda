package remote

import (
	"context"
	"net/http"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/wait"
)

// Ask asks people to approve an action. It can wait longer than a server does, and also while the server restarts.
func (c *Server) Ask(ctx context.Context, body api.Ask) (api.Waiting, error) {
	patience, err := api.ParseDuration("wait", body.Wait)
	if err != nil {
		return api.Waiting{}, err
	}
	body.Wait = ""
	waiting, err := c.ask(ctx, body)
	polling, cancel := context.WithTimeout(ctx, patience)
	defer cancel()
	for pause := ShortestPause; driver.ClassOf(err) == driver.ErrPending && wait.SleepUnless(polling, c.closed, pause); pause = min(2*pause, time.Second) {
		switch r, failed := c.Review(polling, waiting.OperationID, body.Caller); { // a repeated question would renew an expired request
		case driver.ClassOf(failed) == driver.ErrUnavailable || r.Status == rules.RequestWaiting:
		case r.Status == rules.RequestExpired:
			return api.Waiting{}, rules.RequestExpiry(r.ID, r.Reason)
		default:
			waiting, err = c.ask(ctx, body)
		}
	}
	return waiting, err
}

func (c *Server) ask(ctx context.Context, body api.Ask) (api.Waiting, error) {
	r, err := c.send(ctx, call{method: http.MethodPost, path: "/v1/approvals", body: body})
	waiting, err := read[api.Waiting](r, err)
	if err == nil && r.status != http.StatusOK {
		err = driver.Errorf(driver.ErrPending, "%s", waiting.Detail)
	}
	return waiting, err
}

// Review returns a request by its own ID or its operation's.
func (c *Server) Review(ctx context.Context, id string, caller *api.Caller) (approvals.Review, error) {
	if err := rules.CheckID("the request's ID", id); err != nil {
		return approvals.Review{}, err
	}
	path := "/v1/approvals/" + strings.ReplaceAll(url.PathEscape(id), ".", "%2E") // no ID becomes another path
	return read[approvals.Review](c.send(ctx, call{method: http.MethodGet, path: path, header: naming(caller)}))
}

// Reviews lists requests. An empty list of kinds selects all.
func (c *Server) Reviews(ctx context.Context, f approvals.Filter, caller *api.Caller) (api.ReviewList, error) {
	query := url.Values{"kind": f.Kinds, "cursor": optional(f.Cursor)}
	if f.Waiting {
		query.Set("status", rules.RequestWaiting)
	}
	if f.Limit != 0 {
		query.Set("limit", strconv.Itoa(f.Limit))
	}
	return read[api.ReviewList](c.send(ctx, call{method: http.MethodGet, path: "/v1/approvals?" + query.Encode(), header: naming(caller)}))
}

// Answer approves or denies a request.
func (c *Server) Answer(ctx context.Context, body api.Answer) (approvals.Review, error) {
	return post[approvals.Review](ctx, c, "/v1/answers", body)
}

// Withdraw ends the caller's own request.
func (c *Server) Withdraw(ctx context.Context, body api.Withdrawal) (approvals.Review, error) {
	return post[approvals.Review](ctx, c, "/v1/withdrawals", body)
}
