// Command shop passes one request through the idempotency middleware, and prints the response. The tests build it with
// both an older version and the working tree.
//
//	shop STORE KEY BODY
//
// The handler's response is random, so an identical response proves a replay. If BODY is "large", the response is too
// large to store.
package main

import (
	"context"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/idempotency"
	"github.com/pawl-go/pawl/mongostore"
	"github.com/pawl-go/pawl/pgstore"
	"github.com/pawl-go/pawl/sqlitestore"
)

func main() {
	err := run(context.Background(), os.Args[1], os.Args[2], os.Args[3])
	if err != nil {
		log.Fatal(err)
	}
}

func run(ctx context.Context, address, key, body string) error {
	store, err := openStore(ctx, address)
	if err != nil {
		return err
	}
	defer store.Close()
	gate, err := pawl.New(ctx, store, &pawl.Config{Passive: true})
	if err != nil {
		return err
	}
	defer gate.Close()
	caller := func(*http.Request) pawl.Caller {
		return pawl.Caller{Principal: "alice"}
	}
	request := httptest.NewRequest(http.MethodPost, "/orders?coupon=1", strings.NewReader(body))
	request.Header.Set("Idempotency-Key", key)
	request.Header.Set("Content-Type", "application/json")
	recorder := httptest.NewRecorder()
	recorder.Header().Set("Server", "shop")
	idempotency.New(gate, caller, nil)(http.HandlerFunc(serveOrder)).ServeHTTP(recorder, request)
	response := recorder.Result()
	return json.NewEncoder(os.Stdout).Encode(map[string]any{
		"Status":  response.StatusCode,
		"Header":  response.Header,
		"Trailer": response.Trailer,
		"Body":    recorder.Body.Bytes(),
	})
}

func openStore(ctx context.Context, address string) (driver.Store, error) {
	scheme, path, _ := strings.Cut(address, ":")
	switch scheme {
	case "sqlite":
		return sqlitestore.Open(ctx, path, nil)
	case "mongodb":
		return mongostore.Open(ctx, address, nil)
	}
	return pgstore.Open(ctx, address, nil)
}

func serveOrder(w http.ResponseWriter, r *http.Request) {
	body, err := io.ReadAll(r.Body)
	if err != nil {
		log.Fatal(err)
	}
	w.Header().Del("Server")
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Location", "/orders/café\t\"1\"")
	w.Header().Add("Set-Cookie", "a=1")
	w.Header().Add("Set-Cookie", "b=2")
	w.Header().Set("Trailer", "Checksum")
	w.WriteHeader(http.StatusCreated)
	fmt.Fprint(w, rand.Text(), "\n\n\x00\xff")
	if string(body) == "large" {
		fmt.Fprint(w, strings.Repeat("x", 100_000))
	}
	w.Header().Set("Checksum", "1")
}
