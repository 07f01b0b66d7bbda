package service_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/memstore"
	"github.com/pawl-go/pawl/service"
)

// Credit is what the supervisor approves and what the handler performs.
type Credit struct {
	Account string `json:"account"`
	Amount  string `json:"amount"`
}

func (Credit) Kind() string { return "credit.create" }

// Billing performs credits.
type Billing struct{}

func (Billing) Perform(_ context.Context, c pawl.Call[Credit]) (pawl.Outcome, error) {
	fmt.Println("billing: credit of", c.Intent.Amount)
	return pawl.Succeeded("cr_1"), nil // with a provider, read its status, as package pawl's example does
}

// An application serves the whole API for its gate. The token has OnBehalf, so each request names its user.
func ExampleNew() {
	var gate *pawl.Gate // from pawl.New
	hash := service.HashToken(os.Getenv("SUPPORT_TOKEN"))
	tokens := service.Tokens{
		hash: {
			Rights: []service.Right{service.Issue, service.Execute, service.OnBehalf},
		},
	}
	api, err := service.New(context.Background(), gate, tokens.Authenticate, nil)
	if err != nil {
		panic(err)
	}
	server := api.Server()
	server.Addr = ":8443"
	panic(server.ListenAndServeTLS("cert.pem", "key.pem"))
}

// A supervisor approves a credit in one request, and an agent applies it in another. Both click twice, and
// there is one credit.
func ExampleAnswer() {
	store, err := memstore.New(nil)
	if err != nil {
		panic(err)
	}
	defer store.Close()
	gate, err := pawl.New(context.Background(), store, nil, pawl.Handle(Billing{}))
	if err != nil {
		panic(err)
	}
	defer gate.Close()

	alice := pawl.Caller{Principal: "alice"} // in your program, from the session
	mux := http.NewServeMux()
	mux.HandleFunc("POST /tickets/{id}/approve", func(w http.ResponseWriter, r *http.Request) {
		_, err := gate.Issue(r.Context(), pawl.Approval{
			ID: r.PathValue("id"), By: "bob", For: alice, Intent: Credit{"A-1187", "250.00"},
		})
		service.Answer(w, pawl.Operation{}, err)
	})
	mux.HandleFunc("POST /tickets/{id}/apply", func(w http.ResponseWriter, r *http.Request) {
		op, err := gate.Execute(r.Context(), pawl.Request{Under: pawl.Grant{ID: r.PathValue("id")}, Caller: alice})
		service.Answer(w, op, err)
	})

	for _, path := range []string{"approve", "approve", "apply", "apply"} {
		w := httptest.NewRecorder()
		mux.ServeHTTP(w, httptest.NewRequest("POST", "/tickets/ticket-42/"+path, nil))
		fmt.Println(path, w.Code)
	}
	// Output:
	// approve 204
	// approve 204
	// billing: credit of 250.00
	// apply 200
	// apply 200
}
