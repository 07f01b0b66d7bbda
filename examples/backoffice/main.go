// Command backoffice is a web application in which support agents request credits and leads approve them. It has its
// own forms instead of Pawl's console.
package main

import (
	"context"
	"crypto/rand"
	"crypto/subtle"
	"errors"
	"html/template"
	"log"
	"net/http"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/service"
	"github.com/pawl-go/pawl/sqlitestore"
)

// Credit is the intent: the action that an agent requests. The approval rules read its amount and currency.
type Credit struct {
	Account  string `json:"account"`
	Amount   string `json:"amount"`
	Currency string `json:"currency"`
}

// Kind names the type of action. It selects the approval rules and the handler.
func (Credit) Kind() string { return "credit.create" }

// Billing is the handler: the code that performs an approved credit.
type Billing struct{}

// Perform is where you call your provider, with c.OperationID as the idempotency key.
func (Billing) Perform(_ context.Context, c pawl.Call[Credit]) (pawl.Outcome, error) {
	log.Printf("billing: credit %q to %q", c.Intent.Amount, c.Intent.Account)
	return pawl.Succeeded("cr_8812"), nil
}

func main() {
	password := rand.Text()
	log.Println("open http://127.0.0.1:8080 as alice, bob, or carol, with the password", password)
	log.Fatal(run(context.Background(), password, func(h http.Handler) error {
		return http.ListenAndServe("127.0.0.1:8080", h)
	}))
}

func run(ctx context.Context, password string, serve func(http.Handler) error) error {
	store, err := sqlitestore.Open(ctx, "pawl.db", nil) // creates the store; in production, set MustExist
	if err != nil {
		return err
	}
	defer store.Close()
	gate, err := pawl.New(ctx, store, &pawl.Config{StrictNames: true}, pawl.Handle(Billing{}))
	if err != nil {
		return err
	}
	defer gate.Close()
	desk, err := approvals.New(ctx, gate,
		approvals.Rule{Kind: "credit.create", UpTo: "20.00 USD", Free: true},
		approvals.Rule{Kind: "credit.create", UpTo: "500.00 USD", Role: "lead", StartAtOnce: true},
		approvals.Rule{Kind: "credit.create", People: 2, Role: "lead", StartAtOnce: true})
	if err != nil {
		return err
	}
	return serve(http.NewCrossOriginProtection().Handler(backOffice{desk: desk, password: password}))
}

// backOffice is the application's HTTP handler. Its approvals.Desk manages the requests, and runs their credits.
type backOffice struct {
	desk     *approvals.Desk
	password string
}

// signIn is a placeholder for your own authentication. All users share one password here, so any of them could
// impersonate another.
func (o backOffice) signIn(r *http.Request) (pawl.Caller, bool) {
	name, password, _ := r.BasicAuth()
	roles := map[string][]string{"bob": {"lead"}, "carol": {"lead"}}
	return pawl.Caller{Principal: name, Scopes: roles[name]},
		subtle.ConstantTimeCompare([]byte(password), []byte(o.password)) == 1
}

func (o backOffice) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	user, ok := o.signIn(r)
	if !ok {
		w.Header().Set("WWW-Authenticate", `Basic realm="back office"`)
		w.WriteHeader(http.StatusUnauthorized)
		return
	}
	ctx, form := r.Context(), r.PostFormValue
	// The field "seen" identifies what the approver read, so that a decision applies only to that request.
	var err error
	switch form("do") {
	case "ask":
		credit := Credit{Account: form("account"), Amount: form("amount"), Currency: "USD"}
		_, err = o.desk.Run(ctx, approvals.Request{ID: form("ticket"), For: user, Intent: credit, Why: form("why")})
	case "approve":
		_, err = o.desk.Approve(ctx, user, form("seen"), form("why"))
	case "deny":
		_, err = o.desk.Deny(ctx, user, form("seen"), form("why"))
	case "withdraw":
		_, err = o.desk.Withdraw(ctx, user, form("ticket"), form("why"))
	}
	if err == nil || errors.Is(err, pawl.ErrPending) {
		err = o.renderPage(w, r, user)
	}
	if err != nil {
		service.Answer(w, pawl.Operation{}, err)
	}
}

func (o backOffice) renderPage(w http.ResponseWriter, r *http.Request, user pawl.Caller) error {
	reviews, next, err := o.desk.List(r.Context(), user,
		approvals.Filter{Order: approvals.ByExpiry, Cursor: r.FormValue("cursor")})
	if err != nil {
		return err
	}
	w.Header().Set("Content-Security-Policy", "default-src 'none'; frame-ancestors 'none'")
	return template.Must(template.New("").Parse(page)).Execute(w,
		map[string]any{"Reviews": reviews, "Next": next, "User": user.Principal})
}

const page = `<!doctype html><title>Credits</title>
<form method=post><input name=ticket placeholder=ticket-42> <input name=account placeholder=A-1187>
<input name=amount placeholder=250.00> <input name=why placeholder=why> <button name=do value=ask>Ask</button></form>
{{range .Reviews}}<hr><form method=post><input type=hidden name=ticket value="{{.ID}}">
<p>{{.ID}} is <b>{{.Status}}</b> {{.Result}} {{.Reason}}: {{.For}} asks for {{printf "%s" .Details}}, and wrote “{{.Why}}”.
{{if .Seen}}<p><b>{{.Unclear}} {{.Note}}</b><p><input type=hidden name=seen value="{{.Seen}}"><textarea name=why placeholder=why></textarea>
<button name=do value=approve>Approve</button> <button name=do value=deny>Deny</button>
{{else if and (eq .For $.User) (eq .Status "waiting")}}<button name=do value=withdraw>Withdraw</button>
{{else}}{{.Note}}{{end}}</form>{{end}}
{{with .Next}}<a href="?cursor={{.}}">More</a>{{end}}`
