package access_test

import (
	"testing"

	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/access"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/memstore"
)

// pawl run reads the request to compare the approved command, also in a container whose user has no name [C1].
func TestUserWithoutANameReadsRequests(t *testing.T) {
	store, err := memstore.New(nil)
	if err != nil {
		t.Fatal(err)
	}
	policy := access.Policy{Rules: []desk.Rule{{Kind: "command.run"}}}
	session := access.Direct(t.Context(), store, access.DirectOptions{Policy: policy})
	for _, tenant := range []string{"", "acme"} {
		_, err := session.Ask(t.Context(), api.Ask{
			ID:     "release-1",
			Intent: api.Intent{Kind: "command.run", Details: []byte(`{"command":["deploy"]}`)},
			From:   api.From{Caller: &api.Caller{Principal: "alice", Tenant: tenant}},
		})
		if driver.ClassOf(err) != driver.ErrPending {
			t.Fatal(err)
		}
		var reader *api.Caller
		if tenant != "" {
			reader = &api.Caller{Tenant: tenant}
		}
		if r, err := session.Review(t.Context(), "release-1", reader); err != nil || r.Tenant != tenant {
			t.Errorf("in the tenant %q: got the tenant %q and the error %v", tenant, r.Tenant, err)
		}
		if _, err := session.Review(t.Context(), "release-2", reader); driver.ClassOf(err) != driver.ErrNotFound {
			t.Errorf("a missing request in the tenant %q: got %v", tenant, err)
		}
	}
}
