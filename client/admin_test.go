package client_test

import (
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/pawl-go/pawl"
)

func TestFindPrefersTheStoresOwnGrant(t *testing.T) {
	for firstIssuer, wantErr := range map[string]error{"the realm": nil, "billing": pawl.ErrInvalid} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/json")
			fmt.Fprintf(w, `{"other_issuers": ["billing", "support"],
				"operations": [{"id": "first", "issuer": %q}, {"id": "second", "issuer": "support"}]}`, firstIssuer)
		}))
		defer server.Close()
		op, err := open(t, server.URL, token, nil).Find(t.Context(), pawl.Grant{ID: "ticket-42"})
		if !errors.Is(err, wantErr) || (op.ID == "first") != (wantErr == nil) {
			t.Errorf("if the first issuer is %s, Find returns %q and the error %v", firstIssuer, op.ID, err)
		}
	}
}
