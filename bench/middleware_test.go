package bench

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/idempotency"
	"github.com/pawl-go/pawl/internal/bench"
	"github.com/pawl-go/pawl/pgstore"
)

// pawlMiddleware sends the same requests as fiberMiddleware, also without a network.
func pawlMiddleware(tb testing.TB, dsn string) *bench.Workload {
	once := idempotency.New(postgresGate(tb, dsn, pgstore.Options{}).Gate,
		func(*http.Request) pawl.Caller { return bench.Alice() }, nil)
	mux, body := http.NewServeMux(), details()
	mux.Handle("POST /credits", once(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Header().Set("Content-Type", "text/plain; charset=utf-8")
		_, _ = io.WriteString(w, callProvider())
	})))
	return &bench.Workload{Do: func(ctx context.Context, n int) error {
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, "/credits", strings.NewReader(body))
		if err != nil {
			return err
		}
		r.Header.Set("Idempotency-Key", fmt.Sprintf("%036d", n))
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, r)
		if w.Code != http.StatusOK || w.Body.String() != callProvider() {
			return fmt.Errorf("%d: %s", w.Code, w.Body)
		}
		return nil
	}}
}

// BenchmarkMiddleware compares the two middlewares whose keys all processes share. It takes about 90 seconds.
func BenchmarkMiddleware(b *testing.B) {
	server := startPostgres(b)
	dsn := database(b, server)
	g := &group{title: "HTTP middleware", ratiosOnly: true, subjects: []*bench.Workload{
		withName("Fiber's middleware, a lock in PostgreSQL", fiberMiddleware(b, dsn, &advisoryLocks{db: connect(b, dsn)})),
		withName("Pawl's middleware", pawlMiddleware(b, database(b, server))),
	}}
	for range 5 {
		g.measure(b, 5, 200*time.Millisecond)
	}
	printLines(g.table())
}
