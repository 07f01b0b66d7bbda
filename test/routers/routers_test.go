// Package routers runs the middleware under other routers, and compares it with other implementations. It is a separate
// module, so that Pawl's users don't depend on them.
package routers

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/gin-gonic/gin"
	"github.com/go-chi/chi/v5"
	echo4 "github.com/labstack/echo/v4"
	recover4 "github.com/labstack/echo/v4/middleware"
	"github.com/labstack/echo/v5"
	recover5 "github.com/labstack/echo/v5/middleware"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/idempotency"
	"github.com/pawl-go/pawl/pawltest"
)

type middleware = func(http.Handler) http.Handler

func newMiddleware(t *testing.T) middleware {
	caller := func(r *http.Request) pawl.Caller { return pawl.Caller{Principal: r.Header.Get("Authorization")} }
	return idempotency.New(pawltest.NewGate(t, nil).Gate, caller, &idempotency.Options{Timeout: time.Minute})
}

// Each router calls work, and responds with 201 and the shop's name as JSON, or with 500 after an error.
func routers() map[string]func(middleware, func() error) http.Handler {
	return map[string]func(middleware, func() error) http.Handler{
		"net/http": withMux, "chi": withChi, "gin": withGin, "echo 5": withEcho, "echo 4": withEcho4,
	}
}

func orderHandler(work func() error, parameter func(*http.Request, string) string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if work() != nil {
			http.Error(w, "error", http.StatusInternalServerError)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		w.WriteHeader(http.StatusCreated)
		fmt.Fprintf(w, "%q", parameter(r, "shop"))
	}
}

func withMux(once middleware, work func() error) http.Handler {
	mux := http.NewServeMux()
	mux.Handle("POST /shops/{shop}/orders", once(orderHandler(work, (*http.Request).PathValue)))
	return mux
}

func withChi(once middleware, work func() error) http.Handler {
	router, createOrder := chi.NewRouter(), orderHandler(work, chi.URLParam)
	router.With(once).Post("/shops/{shop}/orders", createOrder)
	return router
}

func forGin(router *gin.Engine, once func(http.Handler) http.Handler) gin.HandlerFunc {
	return func(c *gin.Context) {
		writer, request := c.Writer, c.Request
		defer func() { c.Writer, c.Request = writer, request }()
		once(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
			// gin has no other constructor for its writer.
			c.Writer, c.Request = gin.CreateTestContextOnly(w, router).Writer, r
			c.Next()
			if len(c.Errors) > 0 && !c.Writer.Written() && c.Writer.Status() < 400 {
				c.Status(http.StatusInternalServerError)
			}
			// After a timeout, a missing response must not become a success. A socket can time out before the context.
			deadline, hasDeadline := r.Context().Deadline()
			timedOut := r.Context().Err() != nil || hasDeadline && time.Until(deadline) <= 0
			if !timedOut || c.Writer.Status() != http.StatusOK {
				c.Writer.WriteHeaderNow()
			}
		})).ServeHTTP(writer, request)
		c.Abort() // otherwise, gin runs the handler for a retry
	}
}

func withGin(once middleware, work func() error) http.Handler {
	gin.SetMode(gin.TestMode)
	router, createOrder := gin.New(), func(c *gin.Context) {
		if err := work(); err != nil {
			_ = c.Error(err)
			return
		}
		c.JSON(http.StatusCreated, c.Param("shop"))
	}
	router.POST("/shops/:shop/orders", forGin(router, once), createOrder)
	return router
}

func writeErrors(next echo.HandlerFunc) echo.HandlerFunc {
	return func(c *echo.Context) error {
		if err := next(c); err != nil {
			c.Echo().HTTPErrorHandler(c, err)
		}
		return nil
	}
}

func withEcho(once middleware, work func() error) http.Handler {
	router, createOrder := echo.New(), func(c *echo.Context) error {
		if err := work(); err != nil {
			return err
		}
		return c.JSON(http.StatusCreated, c.Param("shop"))
	}
	router.POST("/shops/:shop/orders", createOrder, echo.WrapMiddleware(once), writeErrors)
	return router
}

func withEcho4(once middleware, work func() error) http.Handler {
	router := echo4.New()
	router.POST("/shops/:shop/orders", func(c echo4.Context) error {
		if err := work(); err != nil {
			c.Error(err)
			return nil
		}
		return c.JSON(http.StatusCreated, c.Param("shop"))
	}, echo4.WrapMiddleware(once))
	return router
}

const uuid = "0b9d6c1e-52f4-4a37-9e08-7c3a1d5f2b64"

func newRequest(url string) *http.Request {
	r, _ := http.NewRequest(http.MethodPost, url+"/shops/north/orders", strings.NewReader("book"))
	r.Header = http.Header{"Idempotency-Key": {uuid}, "Authorization": {"alice"}}
	return r
}

type httpResult struct {
	status            int
	contentType, body string
}

// serve returns a function that sends the same request each time.
func serve(t *testing.T, h http.Handler) func() httpResult {
	server := httptest.NewServer(h)
	t.Cleanup(server.Close)
	return func() httpResult {
		response, err := server.Client().Do(newRequest(server.URL))
		if err != nil {
			return httpResult{body: err.Error()}
		}
		defer response.Body.Close()
		body, _ := io.ReadAll(response.Body)
		return httpResult{response.StatusCode, response.Header.Get("Content-Type"), string(body)}
	}
}

func TestConcurrentRequestsRunHandlerOnce(t *testing.T) {
	for name, router := range routers() {
		t.Run(name, func(t *testing.T) {
			var runs atomic.Int32
			release, answers := make(chan error), make(chan httpResult)
			post := serve(t, router(newMiddleware(t), func() error {
				if runs.Add(1) > 1 {
					return nil
				}
				return <-release
			}))
			var all sync.WaitGroup
			defer all.Wait()
			for range 50 {
				all.Go(func() { answers <- post() })
			}
			for range 49 {
				if got := <-answers; got.status != http.StatusConflict {
					t.Errorf("while the handler runs: %v", got)
				}
			}
			close(release)
			first := <-answers
			if first.status != http.StatusCreated || !strings.HasPrefix(first.contentType, "application/json") ||
				strings.TrimSpace(first.body) != `"north"` {
				t.Errorf("the first response: %v", first)
			}
			if again := post(); again != first || runs.Load() != 1 {
				t.Errorf("after %d runs: %v", runs.Load(), again)
			}
		})
	}
}

func TestErrorIsReplayed(t *testing.T) {
	for name, router := range routers() {
		var runs atomic.Int32
		post := serve(t, router(newMiddleware(t), func() error { runs.Add(1); return io.EOF }))
		if first, again := post(), post(); first.status != http.StatusInternalServerError ||
			again != first || runs.Load() != 1 {
			t.Errorf("%s: got %v, then %v, after %d runs", name, first, again, runs.Load())
		}
	}
}

func TestTimeoutIsNotASuccess(t *testing.T) {
	gin.SetMode(gin.TestMode)
	synctest.Test(t, func(t *testing.T) {
		const path = "/shops/:shop/orders"
		g, e4, e5 := gin.New(), echo4.New(), echo.New()
		g.POST(path, forGin(g, newMiddleware(t)), func(c *gin.Context) { <-c.Request.Context().Done() })
		e4.POST(path, func(c echo4.Context) error { <-c.Request().Context().Done(); return io.EOF },
			echo4.WrapMiddleware(newMiddleware(t)))
		e5.POST(path, func(c *echo.Context) error { <-c.Request().Context().Done(); return io.EOF },
			echo.WrapMiddleware(newMiddleware(t)))
		for name, router := range map[string]http.Handler{"gin": g, "echo 4": e4, "echo 5": e5} {
			w := httptest.NewRecorder()
			router.ServeHTTP(w, newRequest(""))
			var problem struct{ Title string }
			if err := json.Unmarshal(w.Body.Bytes(), &problem); err != nil || problem.Title != "outcome unknown" {
				t.Errorf("%s: got %d %s", name, w.Code, w.Body)
			}
		}
	})
}

// The routers write these responses after the middleware returned, or in several parts.
func TestResponsesPastTheMiddleware(t *testing.T) {
	gin.SetMode(gin.TestMode)
	const path = "/shops/:shop/orders"
	late4, late5, panics4, panics5, ginPanics, ginStreams := echo4.New(), echo.New(), echo4.New(), echo.New(),
		gin.New(), gin.New()
	late4.POST(path, func(echo4.Context) error { return echo4.ErrForbidden }, echo4.WrapMiddleware(newMiddleware(t)))
	late5.POST(path, func(*echo.Context) error { return echo.ErrForbidden }, echo.WrapMiddleware(newMiddleware(t)))
	panics4.POST(path, func(echo4.Context) error { panic("boom") },
		recover4.RecoverWithConfig(recover4.RecoverConfig{DisablePrintStack: true}),
		echo4.WrapMiddleware(newMiddleware(t)))
	panics5.POST(path, func(*echo.Context) error { panic("boom") }, recover5.Recover(),
		echo.WrapMiddleware(newMiddleware(t)))
	ginPanics.POST(path, gin.RecoveryWithWriter(io.Discard), forGin(ginPanics, newMiddleware(t)),
		func(*gin.Context) { panic("boom") })
	ginStreams.POST(path, forGin(ginStreams, newMiddleware(t)),
		func(c *gin.Context) { c.Stream(func(io.Writer) bool { return false }) })
	for name, c := range map[string]struct {
		router       http.Handler
		first, again int
	}{
		"echo 4, an error": {late4, 403, 410}, "echo 5, an error": {late5, 403, 410},
		"echo 4, a panic": {panics4, 500, 500}, "echo 5, a panic": {panics5, 500, 500},
		"gin, a panic": {ginPanics, 500, 500}, "gin, a stream": {ginStreams, 200, 200},
	} {
		post := serve(t, c.router)
		if first, again := post(), post(); first.status != c.first || again.status != c.again ||
			(again.contentType == "application/problem+json") != (c.again >= 400) {
			t.Errorf("%s: got %v, then %v", name, first, again)
		}
	}
}
