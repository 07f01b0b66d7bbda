package telemetry

import (
	"net/http"
	"strconv"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// Handler wraps next in middleware that records a duration metric and a span for each request. The span continues the
// client's trace if OpenTelemetry's global propagator finds one in the headers.
//
// Requests are labeled with the route pattern that an [http.ServeMux] in next sets, or with "none".
func (t *Telemetry) Handler(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		start := time.Now()
		ctx := otel.GetTextMapPropagator().Extract(r.Context(), propagation.HeaderCarrier(r.Header))
		method, spanName := methodOf(r)
		scheme := "http"
		if r.TLS != nil {
			scheme = "https"
		}
		// The conventions also ask for url.path, but a path can contain an ID.
		ctx, span := t.tracer.Start(ctx, spanName, trace.WithSpanKind(trace.SpanKindServer), trace.WithAttributes(
			attribute.String("http.request.method", method), attribute.String("url.scheme", scheme)))
		r = r.WithContext(ctx)
		response := &statusRecorder{ResponseWriter: w, status: http.StatusInternalServerError} // 500 if next panics
		defer func() {
			route := r.Pattern
			if route == "" {
				route = "none"
			}
			t.http.WithLabelValues(route, strconv.Itoa(response.status/100)+"xx").Observe(time.Since(start).Seconds())
			if i := strings.IndexByte(r.Pattern, '/'); i >= 0 { // a pattern can start with a method and a host
				span.SetName(spanName + " " + r.Pattern[i:])
				span.SetAttributes(attribute.String("http.route", r.Pattern[i:]))
			}
			span.SetAttributes(attribute.Int("http.response.status_code", response.status))
			if response.status >= 500 {
				span.SetAttributes(attribute.String("error.type", strconv.Itoa(response.status)))
				span.SetStatus(codes.Error, "")
			}
			span.End()
		}()
		next.ServeHTTP(response, r)
		response.recordStatus(http.StatusOK)
	})
}

// methodOf returns the request's method as OpenTelemetry's conventions spell it in an attribute and in a span's name.
func methodOf(r *http.Request) (inAttribute, inName string) {
	switch r.Method {
	case "GET", "HEAD", "POST", "PUT", "PATCH", "DELETE", "OPTIONS", "CONNECT", "TRACE":
		return r.Method, r.Method
	}
	return "_OTHER", "HTTP"
}

// A statusRecorder captures a response's status code. It ignores informational (1xx) statuses.
type statusRecorder struct {
	http.ResponseWriter
	status int
	sent   bool
}

func (r *statusRecorder) recordStatus(status int) {
	if !r.sent && status >= 200 {
		r.status, r.sent = status, true
	}
}

// WriteHeader implements http.ResponseWriter.
func (r *statusRecorder) WriteHeader(status int) {
	r.recordStatus(status)
	r.ResponseWriter.WriteHeader(status)
}

// Write implements http.ResponseWriter.
func (r *statusRecorder) Write(b []byte) (int, error) {
	r.recordStatus(http.StatusOK)
	return r.ResponseWriter.Write(b)
}

// Unwrap gives http.ResponseController access to the underlying writer.
func (r *statusRecorder) Unwrap() http.ResponseWriter { return r.ResponseWriter }
