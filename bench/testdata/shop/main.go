// Command shop runs the idempotency middleware on an in-memory store. It prints its URL, and accepts uploads until
// stdin is closed.
package main

import (
	"context"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"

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
	server := httptest.NewServer(handler)
	defer server.Close()
	fmt.Println(server.URL)
	_, err = io.Copy(io.Discard, os.Stdin)
	check(err)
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
