package rules

import (
	"errors"
	"fmt"

	jsonv2 "github.com/go-json-experiment/json"
	"github.com/go-json-experiment/json/jsontext"
	jsonv1 "github.com/go-json-experiment/json/v1"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/canonical"
)

// NewIntent checks an intent and returns it with canonical details, so that two spellings of the same
// JSON are the same intent.
func NewIntent(kind string, details []byte) (driver.Intent, error) {
	if err := CheckKind(kind); err != nil {
		return driver.Intent{}, err
	}
	limit := MaxDetails
	if IsToolKind(kind) {
		limit = MaxToolDetails
	}
	object, err := canonical.Object(details, limit)
	if wrong, ok := errors.AsType[*canonical.Error](err); ok {
		text := fmt.Sprintf("the details of %s can't be used: %s", kind, wrong.Explain(details))
		if wrong.Reason == canonical.ReasonTooLarge {
			const tooLarge = "the details of %s must be at most %d KiB of JSON; replace large content with its ID or hash"
			text = fmt.Sprintf(tooLarge, kind, limit>>10)
		}
		return driver.Intent{}, &driver.Error{Class: driver.ErrInvalid, Text: text, Cause: err}
	}
	return driver.Intent{Kind: kind, Details: string(object)}, err
}

// RawIntent is an intent whose details are JSON.
type RawIntent struct{ Record driver.Intent }

// Kind returns the intent's kind.
func (i RawIntent) Kind() string { return i.Record.Kind }

// MarshalJSON returns the details.
func (i RawIntent) MarshalJSON() ([]byte, error) { return []byte(i.Record.Details), nil }

// Encode returns an intent as it is stored. A nil intent is the zero value.
func Encode(i interface{ Kind() string }) (driver.Intent, error) {
	if i == nil {
		return driver.Intent{}, nil
	}
	if IsNil(i) {
		return driver.Intent{}, driver.Errorf(driver.ErrInvalid, "the intent is a nil %T", i)
	}
	if raw, ok := i.(RawIntent); ok {
		return raw.Record, nil
	}
	// encoding/json would replace bytes that aren't UTF-8, and so perform another intent than the caller's.
	details, err := jsonv2.Marshal(i, jsonv1.DefaultOptionsV1(), jsontext.AllowInvalidUTF8(false))
	if err != nil {
		return driver.Intent{}, driver.Errorf(driver.ErrInvalid, "the intent %T can't be written as JSON: %w", i, err)
	}
	return NewIntent(i.Kind(), details)
}

// WithTypes explains an error about two intents that people can take for the same, such as with 250.00 and "250.00".
func WithTypes(recorded, asked driver.Intent, err error) error {
	if recorded.Kind != asked.Kind { // the recorded one can be outside the credential's limits
		return err
	}
	return ExplainTypes(err, recorded.Details, "the record", asked.Details, "this request")
}

// ExplainTypes adds to an error which member has different types in the details a and b. Logs show only the inner error, because the
// member's name is a part of the details [S2].
func ExplainTypes(err error, a, ofA, b, ofB string) error {
	member, inA, inB := canonical.OtherType([]byte(a), []byte(b))
	if member == "" {
		return err
	}
	return fmt.Errorf("the field %s is %s in %s, and %s in %s: %w", Quoted(member), inA, ofA, inB, ofB, err)
}
