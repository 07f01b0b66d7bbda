package telemetry

import (
	"cmp"
	"context"
	"time"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/trace"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
)

// recordSpan creates a backdated span for a step that has just ended. The span joins the caller's trace, because the
// gate propagates the values of the caller's context.
func (t *Telemetry) recordSpan(ctx context.Context, e pawl.Event) {
	spanKind := trace.SpanKindInternal
	switch e.Type {
	case pawl.EventRequest, pawl.EventRepeat:
	case pawl.EventCall, pawl.EventLookup:
		spanKind = trace.SpanKindClient
	default:
		return
	}
	end := time.Now()
	_, span := t.tracer.Start(ctx, "pawl "+string(e.Type),
		trace.WithSpanKind(spanKind), trace.WithTimestamp(end.Add(-e.Elapsed)))
	defer span.End(trace.WithTimestamp(end))
	if !span.IsRecording() {
		return
	}
	span.SetAttributes(
		attribute.String("pawl.operation", e.Operation),
		attribute.String("pawl.kind", e.Kind),
		attribute.String("pawl.status", string(e.Status)),
	)
	if e.Err == nil {
		return
	}
	reason := cmp.Or(driver.ReasonOf(e.Err), "error") // never the error's message, which can contain sensitive data
	span.SetAttributes(attribute.String("pawl.reason", reason))
	if driver.HTTPStatus(e.Err) >= 500 {
		span.SetStatus(codes.Error, reason)
	}
}
