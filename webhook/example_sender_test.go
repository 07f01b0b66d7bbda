package webhook_test

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/netip"
	"sync"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/webhook"
)

// This example notifies another system of an operation's outcome.
func ExampleSender() {
	const secret = "whsec_MfKQ9r8GKYqrTwjUPD8ILPZIo2LaLaSw"
	verify, err := webhook.Signature("webhook-signature", secret)
	check(err)
	received := make(chan string)
	alerts := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		if err != nil || verify(r.Header, body) != nil {
			w.WriteHeader(http.StatusForbidden)
			return
		}
		var event struct {
			Type string
			Data struct{ ID, Kind, Status string }
		}
		check(json.Unmarshal(body, &event))
		received <- event.Type + ": a " + event.Data.Kind + " has the status " + event.Data.Status
	}))
	defer alerts.Close()

	ctx, stop := context.WithCancel(context.Background())
	store, err := memstore.New(nil)
	check(err)
	defer store.Close()
	sender, err := webhook.NewSender(store, alerts.URL, []string{secret}, &webhook.SenderOptions{
		AllowAddresses: []netip.Prefix{netip.MustParsePrefix("127.0.0.0/8")}, // this receiver is on the same host
	})
	check(err)
	var running sync.WaitGroup
	running.Go(func() { sender.Run(ctx) })
	defer running.Wait()
	defer stop()

	gate, err := pawl.New(ctx, store, nil)
	check(err)
	defer gate.Close()
	request := pawl.Request{
		Under:  pawl.Key("return-7"),
		Caller: pawl.Caller{Principal: "shop"},
		Intent: Refund{"1187", "250.00"},
	}
	_, err = pawl.ExecuteFunc(ctx, gate, request, func(context.Context, pawl.Call[Refund]) (pawl.Outcome, error) {
		return pawl.Succeeded("re_1"), nil // with a provider, read its status, as package pawl's example does
	})
	check(err)
	fmt.Println(<-received)
	// Output: operation.settled: a refund.create has the status succeeded
}
