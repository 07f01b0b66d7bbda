package api

import (
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"time"
	"unicode"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/admin"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/core"
	"github.com/pawl-go/pawl/internal/rules"
)

// By names a caller. An empty one stands for the credential's own.
func By(c pawl.Caller) From {
	if reflect.ValueOf(c).IsZero() {
		return From{}
	}
	return From{new(Caller(c))}
}

// Sender returns f, for any body that embeds it.
func (f *From) Sender() *From { return f }

// Headers returns the fields of a caller by the headers that can name them. A GET has no body, and identity doesn't belong in a URL.
func (c *Caller) Headers() map[string]*string {
	return map[string]*string{"Pawl-Principal": &c.Principal, "Pawl-Tenant": &c.Tenant, "Pawl-Identity-Provider": &c.IdentityProvider}
}

// IntentOf returns an intent as a gate writes it. It is empty for no intent.
func IntentOf(i pawl.Intent) (Intent, error) {
	stored, err := rules.Encode(i)
	return Intent{stored.Kind, append([]byte(nil), stored.Details...)}, err
}

// UnderOf returns what a request of a caller runs under. Over HTTP, a grant is always one of the caller's tenant.
func UnderOf(u pawl.SingleUse, c pawl.Caller) (Under, error) {
	switch u := u.(type) {
	case pawl.Grant:
		if u.Tenant != "" && u.Tenant != c.Tenant {
			return nil, driver.Errorf(driver.ErrRefused, "the grant %q is one of the tenant %q, and the caller is one of %q; a caller can only use grants of its own tenant", u.ID, u.Tenant, c.Tenant)
		}
		return Under{"grant": u.ID}, nil
	case pawl.Token:
		return Under{"token": string(u)}, nil
	case pawl.Key:
		return Under{"key": string(u)}, nil
	}
	return nil, driver.Errorf(driver.ErrInvalid, "Under is %T; it must be a pawl.Grant, a pawl.Token, or a pawl.Key", u)
}

// RequestOf returns a request.
func RequestOf(r pawl.Request) (body Request, err error) {
	if body.Under, err = UnderOf(r.Under, r.Caller); err != nil {
		return body, err
	}
	body.From = By(r.Caller)
	if r.Intent != nil {
		body.Intent = new(Intent)
		*body.Intent, err = IntentOf(r.Intent)
	}
	return body, err
}

// Read returns what a request of a tenant's caller runs under.
func (u Under) Read(tenant string) (core.Under, error) {
	types := map[string]core.UnderType{"grant": core.UnderGrant, "token": core.UnderToken, "key": core.UnderKey}
	for what, name := range u {
		if len(u) == 1 && types[what] != 0 {
			return core.Under{Type: types[what], Tenant: tenant, Name: name}, nil
		}
	}
	return core.Under{}, driver.Errorf(driver.ErrInvalid, "under must have exactly one of grant, token, and key")
}

// The statuses of an outcome.
const (
	Succeeded           = "succeeded"
	Failed              = "failed"
	Unknown             = "unknown"
	NotSent             = "not_sent"
	NeedsReconciliation = "needs_reconciliation" // unknown, and only a person can find it out
)

// Read returns the outcome if its status is one of those allowed. A missing status is an error, not unknown.
func (b Outcome) Read(allowed ...string) (rules.Outcome, error) {
	if !slices.Contains(allowed, b.Status) {
		return rules.Outcome{}, driver.Errorf(driver.ErrInvalid, "the outcome's status %q must be one of %s", b.Status, strings.Join(allowed, ", "))
	}
	out := rules.Outcome{Result: append([]byte(b.Result), b.ResultBase64...), Reason: b.Reason}
	switch b.Status {
	case Succeeded:
		out.Type = rules.OutcomeSucceeded
	case Failed:
		out.Type = rules.OutcomeFailed
	case NotSent:
		out.Type = rules.OutcomeNotSent
	}
	if b.Status == Succeeded && (b.Reason != "" || b.Result != "" && b.ResultBase64 != nil) || b.Status != Succeeded && len(out.Result) > 0 {
		return rules.Outcome{}, driver.Errorf(driver.ErrInvalid, "a success can have result or result_base64, and any other outcome a reason")
	}
	return out, nil
}

// OutcomeOf returns an outcome within the store's limits.
func OutcomeOf(o rules.Outcome) Outcome {
	o = o.Bounded()
	body := Outcome{Status: strings.ReplaceAll(o.Type.String(), " ", "_"), Reason: o.Reason}
	body.Result, body.ResultBase64 = splitResult(string(o.Result))
	if strings.ContainsFunc(body.Result, isRefused) {
		body.Result, body.ResultBase64 = "", o.Result
	}
	body.Reason = strings.Map(func(r rune) rune {
		if isRefused(r) {
			return unicode.ReplacementChar
		}
		return r
	}, body.Reason)
	return body
}

// isRefused reports whether a server refuses a body with this character. It would then never record the outcome.
func isRefused(r rune) bool { return r == 0 || unicode.Is(unicode.Noncharacter_Code_Point, r) }

// ResolutionOf returns an operator's decision.
func ResolutionOf(r admin.Resolution) Resolution {
	out := rules.Outcome{Type: rules.OutcomeFailed}
	if r.Succeeded {
		out = rules.Outcome{Type: rules.OutcomeSucceeded, Result: []byte(r.Result)}
	}
	return Resolution{OutcomeOf(out), r.Reason, r.MayStillRun, By(pawl.Caller{Principal: r.By})}
}

// ApprovalOf returns an approval.
func ApprovalOf(a pawl.Approval, signed bool) (body Approval, err error) {
	body = Approval{ID: a.ID, Signed: signed, From: By(pawl.Caller{Principal: a.By})}
	body.For.Principal, body.For.Tenant, body.For.IdentityProvider = a.For.Principal, a.For.Tenant, a.For.IdentityProvider
	if a.Lifetime != 0 {
		body.Lifetime = Duration(a.Lifetime)
	}
	body.Intent, err = IntentOf(a.Intent)
	return body, err
}

// duration is the form of a duration in openapi.yaml. Go also reads other ones.
var duration = regexp.MustCompile(`^([0-9]+(\.[0-9]+)?(ns|us|ms|s|m|h))+$`)

// ParseDuration reads the duration of a member or parameter. An empty one is zero.
func ParseDuration(name, text string) (time.Duration, error) {
	if text == "" {
		return 0, nil
	}
	d, err := time.ParseDuration(text)
	if err != nil || d <= 0 || !duration.MatchString(text) {
		return 0, driver.Errorf(driver.ErrInvalid, "%s is %q; it must be a duration such as 30s", name, text)
	}
	return d, nil
}

// Duration returns a duration as ParseDuration reads it.
func Duration(d time.Duration) string { return strings.Replace(d.String(), "µ", "u", 1) }

// Time returns a time as ParsePeriod reads it, or "" for the zero value.
func Time(t time.Time) string {
	if t.IsZero() {
		return ""
	}
	return t.UTC().Format(time.RFC3339Nano)
}

// ParsePeriod reads the ends of a period, which can be empty. A date is in UTC, and the period includes all of that day.
func ParsePeriod(since, until string) (from, to time.Time, err error) {
	parse := func(name, text string, day time.Duration) time.Time {
		t, wrong := time.Parse(time.DateOnly, text)
		if t = t.Add(day); wrong != nil {
			t, wrong = time.Parse(time.RFC3339, text)
		}
		if text != "" && (wrong != nil || t.Year() < 1970) {
			err = driver.Errorf(driver.ErrInvalid, "%s is %.40q; it must be a date such as 2026-03-31, or a time such as 2026-03-31T18:00:00Z, from 1970 on", name, text)
		}
		return t
	}
	from, to = parse("since", since, 0), parse("until", until, 24*time.Hour)
	if err == nil && until != "" && !from.Before(to) {
		err = driver.Errorf(driver.ErrInvalid, "since must be before until")
	}
	return from, to, err
}

// ObservedCallerOf returns the JSON of an observed caller. If no part is named, that is nil, which released servers accept.
func ObservedCallerOf(c pawl.ObservedCaller) (json.RawMessage, error) {
	normal, err := rules.ObservedCaller(c).Normal()
	if err != nil || normal == (rules.ObservedCaller{}) {
		return nil, err
	}
	return json.Marshal(normal)
}

// ObservedCaller returns the caller for whom the call ran.
func (o Observation) ObservedCaller() (rules.ObservedCaller, error) {
	if o.For == nil || string(o.For) == "null" {
		return rules.ObservedCaller{}, nil
	}
	return rules.ReadObservedCaller(o.For)
}
