package server

import (
	"context"
	"net/http"
	"sync"
	"time"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/prometheus/client_golang/prometheus/collectors"
	"github.com/prometheus/client_golang/prometheus/promhttp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/service"
)

// startMonitoring serves metrics and health checks on monitoring_listen, if it is set, until end is called.
func (p *process) startMonitoring(ctx context.Context) (end func(), err error) {
	if p.startConfig.MonitoringListen == "" {
		return func() {}, nil
	}
	l, err := listen(ctx, "monitoring_listen", p.startConfig.MonitoringListen)
	if err != nil {
		return nil, err
	}
	server := &http.Server{
		Handler:      p.monitoringHandler(),
		ReadTimeout:  10 * time.Second,
		WriteTimeout: 30 * time.Second,
	}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(l) })
	return func() { _ = server.Close(); serving.Wait() }, nil
}

func (p *process) monitoringHandler() http.Handler {
	registry := prometheus.NewRegistry()
	registry.MustRegister(p.metrics, p,
		collectors.NewGoCollector(), collectors.NewProcessCollector(collectors.ProcessCollectorOpts{}))
	mux := http.NewServeMux()
	mux.Handle("GET /metrics", promhttp.HandlerFor(registry, promhttp.HandlerOpts{}))
	mux.Handle("GET /healthz", p.api)
	// This listener has no TLS, so its probes wouldn't notice that handshakes fail. A probe of the API's address
	// notices in its own handshake.
	mux.HandleFunc("GET /readyz", func(w http.ResponseWriter, r *http.Request) {
		if problem := p.current().auth.certificateProblem(); problem != "" {
			service.Answer(w, pawl.Operation{}, api.Unavailable(problem))
			return
		}
		p.api.ServeHTTP(w, r)
	})
	return mux
}

// Describe implements prometheus.Collector. It describes nothing, because a reload can add metrics.
func (*process) Describe(chan<- *prometheus.Desc) {}

// Collect implements prometheus.Collector.
func (p *process) Collect(metrics chan<- prometheus.Metric) {
	send := func(name, help string, labels prometheus.Labels, value int64) {
		metrics <- prometheus.MustNewConstMetric(prometheus.NewDesc(name, help, nil, labels),
			prometheus.GaugeValue, float64(value))
	}
	var failed int64
	if p.reloadFailed.Load() || p.current().err() != nil { // the store can delay the result of a reload
		failed = 1
	}
	send("pawl_config_reload_failed",
		"1 while a part of the configuration isn't applied, because it is invalid or needs a restart.",
		nil, failed)
	if survey := p.latestSurvey.Load(); survey != nil {
		send("pawl_rules_info",
			"Always 1. The fingerprint covers the approval rules, the listed users, and the eligible approvers.",
			prometheus.Labels{"realm": p.realm, "fingerprint": survey.Fingerprint}, 1)
	}
	a := p.current().auth
	if a.tls != nil {
		send("pawl_certificate_expiry_timestamp_seconds", "When the server's certificate expires.",
			nil, a.tls.Certificates[0].Leaf.NotAfter.Unix())
	}
	for name, at := range a.lastUsed {
		send("pawl_credential_last_used_timestamp_seconds",
			"When this server last accepted a token of the credential, or 0 if it hasn't since its start.",
			prometheus.Labels{"credential": name}, at.Load())
	}
}
