package server

import (
	"cmp"
	"context"
	"fmt"
	"log/slog"
	"os"
	"strings"
	"time"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/sdk/resource"
	"go.opentelemetry.io/otel/sdk/trace"

	"github.com/pawl-go/pawl/driver"
)

// isTracingEnabled reports whether the standard OpenTelemetry environment variables enable tracing. As the
// specification requires, an unrecognized value counts as unset.
func isTracingEnabled(warn func(...string)) bool {
	variable := func(name string) string { return strings.ToLower(strings.TrimSpace(os.Getenv(name))) }
	switch disabled := variable("OTEL_SDK_DISABLED"); disabled {
	case "true":
		return false
	case "", "false":
	default:
		warn(fmt.Sprintf("Pawl ignores %q in OTEL_SDK_DISABLED; write true or false", disabled))
	}
	enabled := cmp.Or(variable("OTEL_EXPORTER_OTLP_TRACES_ENDPOINT"), variable("OTEL_EXPORTER_OTLP_ENDPOINT")) != ""
	for exporter := range strings.FieldsSeq(strings.ReplaceAll(variable("OTEL_TRACES_EXPORTER"), ",", " ")) {
		switch exporter {
		case "none":
			return false
		case "otlp":
			enabled = true
		default:
			warn(fmt.Sprintf("Pawl ignores %q in OTEL_TRACES_EXPORTER; write otlp or none", exporter))
		}
	}
	if enabled &&
		cmp.Or(variable("OTEL_EXPORTER_OTLP_TRACES_PROTOCOL"), variable("OTEL_EXPORTER_OTLP_PROTOCOL")) == "grpc" {
		warn("Pawl sends traces only over HTTP, not grpc; specify the collector's HTTP port, usually 4318")
	}
	return enabled
}

// startTracing starts exporting traces, if tracing is enabled. end flushes the remaining spans, for up to two seconds.
func startTracing(ctx context.Context, warn func(...string)) (end func(), err error) {
	if !isTracingEnabled(warn) {
		return func() {}, nil
	}
	exporter, err := otlptracehttp.New(ctx, otlptracehttp.WithHTTPClient(newCollectorClient()))
	if err != nil {
		return nil, driver.Errorf(driver.ErrMisconfigured, "cannot send traces: %w; check the variables OTEL_…", err)
	}
	attributes, err := resource.New(ctx,
		resource.WithAttributes(attribute.String("service.name", "pawl")),
		resource.WithFromEnv(), resource.WithTelemetrySDK())
	if err != nil {
		warn("Pawl ignores a part of OTEL_RESOURCE_ATTRIBUTES; write it as name=value,name=value")
	}
	provider := trace.NewTracerProvider(trace.WithBatcher(exporter), trace.WithResource(attributes))
	otel.SetTracerProvider(provider)
	otel.SetTextMapPropagator(propagation.TraceContext{})
	logLoss := func(err error) { slog.Warn("pawl: traces are lost", "error", err) }
	otel.SetErrorHandler(otel.ErrorHandlerFunc(logLoss))
	return func() {
		flushCtx, cancel := context.WithTimeout(context.WithoutCancel(ctx), 2*time.Second)
		defer cancel()
		if err := provider.Shutdown(flushCtx); err != nil {
			logLoss(err)
		}
	}, nil
}
