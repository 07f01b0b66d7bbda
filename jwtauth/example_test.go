package jwtauth_test

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"

	"github.com/pawl-go/pawl/jwtauth"
)

// A token of an identity provider becomes a credential for package service.
func ExampleNew() {
	keys := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.Write(keySet("key-1"))
	}))
	defer keys.Close()
	authenticate, err := jwtauth.New(jwtauth.IdentityProvider{
		Issuer:   "https://login.example/realms/main",
		Audience: "pawl",
		Keys:     keys.URL, // in production, such as https://login.example/realms/main/protocol/openid-connect/certs
	})
	if err != nil {
		panic(err)
	}
	credential, err := authenticate(context.Background(), tokenWith(nil)) // the token from the request's header
	fmt.Println(credential.Caller.Principal, credential.Caller.IdentityProvider, credential.Rights, err)
	// Output: alice https://login.example/realms/main [execute] <nil>
}
