package console

import (
	"encoding/json"
	"fmt"
	"testing"

	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/jwtauth"
)

func TestAddressThatACookieDoesNotCallUsableOnlyBlocks(t *testing.T) { // [Q17]
	var user userClaims
	stored := fmt.Appendf(nil, `{"Principal": "bob", "Email": "bob@example.com", "Until": %d}`, now()+3600)
	must.Succeed(t, json.Unmarshal(stored, &user))
	p := identityProvider{OpenID: OpenID{Claims: &jwtauth.IdentityProvider{}}}
	if c := must.Value(p.rebuildCredential(user)); c.Email != "bob@example.com" || !c.EmailUnverified {
		t.Errorf("the address is %q, and EmailUnverified is %v", c.Email, c.EmailUnverified)
	}
}
