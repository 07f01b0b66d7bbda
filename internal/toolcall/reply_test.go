package toolcall

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/rules"
)

// failingBackend has one pending request. It fails in the step that its field "in" names.
type failingBackend struct {
	Backend
	in  string
	err error
}

func (b failingBackend) fail(call string) error {
	if call == b.in {
		return b.err
	}
	return nil
}

func (b failingBackend) Ask(context.Context, api.Ask) (api.Waiting, error) {
	return api.Waiting{}, b.fail("asking")
}

func (b failingBackend) Reviews(context.Context, approvals.Filter, *api.Caller) (api.ReviewList, error) {
	return api.ReviewList{}, b.fail("scanning")
}

func (b failingBackend) Review(_ context.Context, id string, _ *api.Caller) (approvals.Review, error) {
	const operation = "the operation"
	if id == operation {
		return approvals.Review{}, b.fail("waiting")
	}
	return approvals.Review{ID: id, OperationID: operation, Status: rules.RequestWaiting}, nil
}

func (failingBackend) Annotate(context.Context, api.Ask, api.Annotation) (api.Waiting, error) {
	return api.Waiting{}, nil
}

func (failingBackend) FindToolCalls(context.Context, api.ToolCallSearch) (api.ToolCalls, error) {
	return api.ToolCalls{}, nil
}

func (failingBackend) ResumeTask(context.Context, string, api.From) (api.Resumed, error) {
	return api.Resumed{}, rules.NotFound()
}

func TestAgentReadsNoStoreText(t *testing.T) {
	const host = "db7.internal"
	for _, fault := range []error{
		driver.Errorf(driver.ErrUnavailable, "no connection to %s", host),
		driver.Errorf(driver.ErrNotConfirmed, "no response from %s", host),
		driver.Errorf(driver.ErrMisconfigured, "the role lacks a right on %s", host),
		errors.New("the driver refused a statement on " + host),
		rules.Refused(rules.ReasonUnauthorized, "the server %s doesn't accept the bearer token", host),
	} {
		for _, in := range []string{"scanning", "asking", "waiting"} {
			answer, log := callOnce(t, failingBackend{in: in, err: fault})
			if strings.Contains(answer, host) || !strings.Contains(log, host) {
				t.Errorf("%q while %s: the answer is %s, and the log %s", fault, in, answer, log)
			}
		}
	}
	answer, _ := callOnce(t,
		failingBackend{in: "asking", err: driver.Errorf(driver.ErrInvalid, "the amount is missing")})
	if !strings.Contains(answer, "the amount is missing") {
		t.Errorf("an error about the call lost its text: %s", answer)
	}
}

// rejectingBackend rejects each submission of its request, which has expired.
type rejectingBackend struct{ failingBackend }

func (rejectingBackend) Ask(context.Context, api.Ask) (api.Waiting, error) {
	return api.Waiting{}, rules.Refused(rules.ReasonIntent, "no rule matches")
}

func (b rejectingBackend) Review(_ context.Context, id string, _ *api.Caller) (approvals.Review, error) {
	return approvals.Review{ID: id, Status: rules.RequestExpired}, b.fail("reading the request")
}

func (b rejectingBackend) ResumeTask(context.Context, string, api.From) (api.Resumed, error) {
	return api.Resumed{}, cmp.Or(b.fail("reading the operation"), rules.NotFound())
}

func TestRejectionIsFinalOnlyAfterTheRequestWasRead(t *testing.T) { // [C1]
	const finalText = "started nothing"
	for _, fault := range []error{
		driver.Errorf(driver.ErrUnavailable, "no connection"),
		driver.Errorf(driver.ErrMisconfigured, "a proxy returned status 404"),
		rules.Refused(rules.ReasonUnauthorized, "the bearer token has expired"),
	} {
		for _, step := range []string{"reading the request", "reading the operation"} {
			reply, _ := callOnce(t, rejectingBackend{failingBackend{in: step, err: fault}})
			if strings.Contains(reply, finalText) || !strings.Contains(reply, "Call this tool again") {
				t.Errorf("%q while %s: the reply doesn't invite a retry: %s", fault, step, reply)
			}
		}
	}
	reply, _ := callOnce(t, rejectingBackend{})
	if !strings.Contains(reply, finalText) {
		t.Errorf("without a fault, the reply isn't final: %s", reply)
	}
}

func callOnce(t *testing.T, b Backend) (answer, log string) {
	var logged bytes.Buffer
	synctest.Test(t, func(t *testing.T) {
		h, err := New(t.Context(), b, Options{Name: "billing", Logger: slog.New(slog.NewTextHandler(&logged, nil))})
		if err != nil {
			t.Fatal(err)
		}
		defer h.Close()
		h.Start(nil)
		result, err := h.Call(t.Context(), Call{Params: Object{"name": JSON("credit")}})
		if err != nil {
			t.Fatal(err)
		}
		answer = string(result)
	})
	return answer, logged.String()
}

// blockingGateway rejects the route for an operation's status.
type blockingGateway struct{ Backend }

func (blockingGateway) Status(context.Context, api.Request) (api.Operation, error) {
	return api.Operation{}, &driver.Error{
		Class: driver.ErrMisconfigured, Reason: rules.ReasonNotPawl, Text: "status 403",
	}
}

func TestBlockedStatusRouteIsNamed(t *testing.T) {
	err := (&Holder{backend: blockingGateway{}}).checkNotGone(t.Context(), action{}, 1)
	if err == nil || !strings.Contains(err.Error(), "a gateway must allow POST /v1/status") {
		t.Errorf("the error is %v", err)
	}
}

func TestAgentIsToldToStopAtTheLimitOfWaitingRequests(t *testing.T) { // [Q10]
	withFixture(t, func(w *fixture) {
		w.setRules(approvals.Rule{Kind: "mcp.credit", MaxWaiting: 1})
		w.call("waiting", "credit", `{"amount":"100"}`)
		second := w.try("credit", `{"amount":"200"}`)
		w.wantText(second.text, "can't be submitted for approval, and started nothing", "its limit")
		w.wantNoText(second.text, "Call this tool again")
	})
}
