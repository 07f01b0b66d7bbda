// Command causes runs one refund, and then recovers it. causes_test.go runs it.
//
//	causes gate|client|server PROVIDER TIMEOUT FAULT
package main

import (
	"context"
	"encoding/json"
	"errors"
	"io"
	"log"
	"net/http"
	"os"
	"strings"
	"syscall"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/internal/httpclient"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/sqlitestore"
	"github.com/pawl-go/pawl/telemetry"
	"github.com/pawl-go/pawl/timings"
)

type refund struct {
	Order string `json:"order"`
}

func (refund) Kind() string { return "refund.create" }

type payments struct{}

func (payments) Timings() timings.Kind {
	return timings.Kind{CallTimeout: must.Value(time.ParseDuration(os.Args[3] + "s"))}
}

func (payments) Perform(ctx context.Context, c pawl.Call[refund]) (pawl.Outcome, error) {
	if os.Args[4] == "a hung action" {
		time.Sleep(time.Hour)
	}
	request := must.Value(http.NewRequestWithContext(ctx, "POST", os.Args[2], strings.NewReader(c.Intent.Order)))
	response, err := httpclient.New().Do(request)
	if errors.Is(err, syscall.ECONNREFUSED) {
		return pawl.NotSent("no connection"), nil
	}
	if err != nil {
		return pawl.Outcome{}, err
	}
	defer response.Body.Close()
	body := must.Value(io.ReadAll(response.Body))
	if response.StatusCode != http.StatusOK {
		return pawl.Outcome{}, errors.New(string(body))
	}
	if !json.Valid(body) {
		panic(string(body))
	}
	return pawl.Succeeded(body), nil
}

// hangingLookup ignores its context in the first lookup.
type hangingLookup struct{ payments }

func (hangingLookup) Find(_ context.Context, c pawl.Call[refund]) (refund, pawl.Outcome, error) {
	if c.Attempt == 2 {
		time.Sleep(time.Hour)
	}
	return c.Intent, pawl.Succeeded("re_1"), nil
}

func main() {
	ctx, handlers := context.Background(), []pawl.Handler{pawl.Handle(payments{})}
	if os.Args[4] == "a hung lookup" {
		handlers[0] = pawl.Handle(hangingLookup{})
	}
	request := pawl.Request{Under: pawl.Key("17"), Intent: refund{Order: "confidential"}}
	switch os.Args[1] {
	case "gate":
		metrics := telemetry.New(nil, "refund.create")
		store := must.Value(sqlitestore.Open(ctx, "pawl.db", nil))
		gate := must.Value(pawl.New(ctx, store, &pawl.Config{OnEvent: metrics.OnEvent}, handlers...))
		request.Caller.Principal = "shop"
		_, err := gate.Execute(ctx, request)
		log.Println("Execute:", err)
		log.Fatal(http.ListenAndServe(os.Getenv("METRICS"), metrics))
	case "server": // it has a provider file
		handlers = nil
	}
	c := must.Value(client.Open(os.Getenv("PAWL_SERVER"), os.Getenv("PAWL_TOKEN"), nil, handlers...))
	_, err := c.Execute(ctx, request)
	log.Println("Execute:", err)
	time.Sleep(time.Hour) // the test kills it
}
