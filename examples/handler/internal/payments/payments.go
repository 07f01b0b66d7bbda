// Package payments is a stand-in for a payment provider's client library.
package payments

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"strconv"
	"time"
)

// Errors for definite responses from the provider. Any other error can leave the outcome unknown.
var (
	ErrDeclined     = errors.New("the refund was declined")
	ErrUnauthorized = errors.New("the API key was rejected")
	ErrNotFound     = errors.New("no refund has this key")
)

// A RateLimitError means that the provider's rate limit has rejected the request.
type RateLimitError struct {
	RetryAfter time.Duration // zero if the provider requests no delay
}

func (RateLimitError) Error() string { return "the rate limit was exceeded" }

// Refund is a refund as the provider records it.
type Refund struct{ ID, Order, Amount, Status string }

// Client calls the provider at a URL.
type Client struct {
	URL  string
	HTTP *http.Client
}

// CreateRefund sends one request for a refund under an idempotency key.
func (c Client) CreateRefund(ctx context.Context, key, order, amount string) (Refund, error) {
	body, err := json.Marshal(Refund{Order: order, Amount: amount})
	if err != nil {
		return Refund{}, err
	}
	return c.send(ctx, http.MethodPost, key, body)
}

// RefundByKey returns the refund that was created under an idempotency key.
func (c Client) RefundByKey(ctx context.Context, key string) (Refund, error) {
	return c.send(ctx, http.MethodGet, key, nil)
}

func (c Client) send(ctx context.Context, method, key string, body []byte) (r Refund, _ error) {
	request, err := http.NewRequestWithContext(ctx, method, c.URL+"/refunds", bytes.NewReader(body))
	if err != nil {
		return r, err
	}
	request.Header.Set("Idempotency-Key", key)
	response, err := c.HTTP.Do(request)
	if err != nil {
		return r, err
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		err = json.NewDecoder(response.Body).Decode(&r)
		return r, err
	case http.StatusPaymentRequired:
		return r, ErrDeclined
	case http.StatusUnauthorized:
		return r, ErrUnauthorized
	case http.StatusTooManyRequests:
		seconds, _ := strconv.ParseFloat(response.Header.Get("Retry-After"), 64) // zero if it is missing
		return r, RateLimitError{RetryAfter: time.Duration(seconds * float64(time.Second))}
	case http.StatusNotFound:
		return r, ErrNotFound
	}
	return r, fmt.Errorf("the provider's status is %d", response.StatusCode)
}
