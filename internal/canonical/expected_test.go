package canonical

import (
	"errors"
	"testing"
	"time"
)

func TestDecodeErrorSaysWhatToSend(t *testing.T) {
	type Caller struct {
		Principal string   `json:"principal"`
		Scopes    []string `json:"scopes,omitempty"`
	}
	type From struct {
		Caller *Caller `json:"caller"`
	}
	var body struct {
		Under map[string]string `json:"under"`
		From
		Start  *bool     `json:"start"`
		Limit  int       `json:"limit"`
		At     time.Time `json:"at"`
		Hidden string    `json:"-"`
	}
	for raw, want := range map[string]string{
		`{"key": "a"}`:                    "the field /key is unknown; send an object with only these fields: under, caller, start, limit, at",
		`{"caller": {"user": "a"}}`:       "the field /caller/user is unknown; send an object with only these fields: principal, scopes",
		`{"caller": "a"}`:                 "/caller must be an object with only these fields: principal, scopes",
		`{"caller": {"scopes": "a"}}`:     "/caller/scopes must be an array",
		`{"caller": {"principal": null}}`: "/caller/principal must be a string",
		`{"under": "a"}`:                  "/under must be an object",
		`{"under": {"key": 17}}`:          "/under/key must be a string",
		`{"start": "true"}`:               "/start must be true or false",
		`{"limit": 1.5}`:                  "/limit must be an integer within this field's range",
		`{"at": "today"}`:                 `/at must be a time such as "2027-01-31T12:00:00Z"`,
		`[]`:                              "not-an-object at byte 0: send one JSON object, in braces",
	} {
		err, ok := errors.AsType[*Error](Decode([]byte(raw), len(raw), &body))
		if !ok {
			t.Errorf("%s is accepted", raw)
		} else if got := err.ExplainField([]byte(raw)); got != want {
			t.Errorf("%s: got %q, want %q", raw, got, want)
		}
	}
}
