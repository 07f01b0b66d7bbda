package console_test

import (
	"context"
	"fmt"
	"log"
	"net/http"
	"net/http/httptest"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/console"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
)

// An application that authenticates its own users serves the console at /pawl/.
func Example() {
	ctx := context.Background()
	store, err := memstore.New(nil)
	check(err)
	gate, err := pawl.New(ctx, store, nil)
	check(err)
	defer gate.Close()
	desk, err := approvals.New(ctx, gate, approvals.Rule{Kind: "credit.create", Role: "lead"})
	check(err)
	api, err := service.New(ctx, gate, service.Tokens{}.Authenticate, &service.Options{Approvals: desk})
	check(err)
	defer api.Stop()

	pages, err := console.New(api, console.Options{
		URL:       "/pawl/",
		Sentences: map[string]string{"credit.create": "Credit {amount} to {account}"},
		User: func(*http.Request) (service.Credential, error) {
			// Read your own session here, and return an error if there is none.
			bob := pawl.Caller{Principal: "bob", Scopes: []string{"lead"}}
			return service.Credential{Caller: bob, Rights: []service.Right{service.Approve, service.Audit}}, nil
		},
	})
	check(err)
	mux := http.NewServeMux()
	mux.Handle("/pawl/", pages)

	response := httptest.NewRecorder()
	mux.ServeHTTP(response, httptest.NewRequest("GET", "/pawl/", nil))
	fmt.Println(response.Code)
	// Output: 200
}

func check(err error) {
	if err != nil {
		log.Fatal(err)
	}
}
