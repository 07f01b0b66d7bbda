// Command shop runs the idempotency middleware on an in-memory store. The benchmarks build it with two versions of
// Pawl.
//
//	shop serve   prints its URL, and accepts uploads until stdin is closed
//	shop N       sends N small requests with unique keys, without a network
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strconv"
	"strings"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/idempotency"
	"github.com/pawl-go/pawl/memstore"
)

func main() {
	store, err := memstore.New(nil)
	check(err)
	gate, err := pawl.New(context.Background(), store, nil)
	check(err)
	defer gate.Close()
	caller := func(*http.Request) pawl.Caller { return pawl.Caller{Principal: "alice"} }
	handler := idempotency.New(gate, caller, &idempotency.Options{MaxBody: 64 << 20})(http.HandlerFunc(serveBodySize))
	if os.Args[1] == "serve" {
		server := httptest.NewServer(handler)
		defer server.Close()
		fmt.Println(server.URL)
		_, err := io.Copy(io.Discard, os.Stdin)
		check(err)
		return
	}
	requests, err := strconv.Atoi(os.Args[1])
	check(err)
	body := strings.Repeat("x", 200)
	for n := range requests {
		r, err := http.NewRequest(http.MethodPost, "/orders", strings.NewReader(body))
		check(err)
		r.Header.Set("Idempotency-Key", fmt.Sprintf("%036d", n))
		w := httptest.NewRecorder()
		handler.ServeHTTP(w, r)
		if w.Body.String() != "200" {
			log.Fatalf("got %d %s", w.Code, w.Body)
		}
	}
}

// serveBodySize responds with the size of the body.
func serveBodySize(w http.ResponseWriter, r *http.Request) {
	size, err := io.Copy(io.Discard, r.Body)
	check(err)
	w.Header().Set("Content-Type", "text/plain")
	fmt.Fprint(w, size)
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
