package access

import (
	"fmt"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/approvals"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/api"
	"github.com/pawl-go/pawl/internal/desk"
	"github.com/pawl-go/pawl/internal/rules"
	"github.com/pawl-go/pawl/internal/testkit/must"
	"github.com/pawl-go/pawl/internal/testkit/needtest"
	"github.com/pawl-go/pawl/memstore"
)

// sessionsOfEachType returns sessions on one store. Bob belongs to the tenant hq, and also decides for acme.
func sessionsOfEachType(t *testing.T) map[string]*Session {
	store := must.Value(memstore.New(nil))
	gate := must.Value(pawl.New(t.Context(), store, &pawl.Config{Passive: true}))
	gates := must.Value(New(t.Context(), gate, nil, pawl.Config{}, nil)).
		WithDesk(must.Value(approvals.New(t.Context(), gate)))
	listed := desk.ListedUser{Name: "bob", Tenant: "hq", AnswersFor: []string{"acme"}}
	gates.desk.SetPeople(must.Value(desk.NewPeople([]desk.ListedUser{listed}, nil)))

	bob, onlyHQ := driver.Caller{Principal: "bob", Tenant: "hq"}, rules.Limits{Tenants: []string{"hq"}}
	all := []string{Execute, Approve, Operate, OnBehalf}
	signedIn := Credential{
		Caller: bob, Rights: all, Limits: onlyHQ, OwnTenant: true, Unverified: true,
		Subject: "s1", Groups: []string{"staff"}, DisplayName: "Bob", Email: "b@hq", Username: "b",
	}
	return map[string]*Session{
		"no permissions":       gates.NewSession(Credential{Caller: bob}),
		"a requester":          gates.NewSession(Credential{Name: "token", Caller: bob, Rights: []string{Execute}}),
		"an approver":          gates.NewSession(Credential{Name: "token", Caller: bob, Rights: []string{Approve}}),
		"an auditor":           gates.NewSession(Credential{Name: "token", Rights: []string{Audit}}),
		"a list of tenants":    gates.NewSession(Credential{Name: "token", Caller: bob, Rights: all, Limits: onlyHQ}),
		"an application":       gates.NewSession(Credential{Name: "app", Rights: all}),
		"one that signs in":    gates.NewSession(Credential{Name: "app", Rights: all, SignsPeopleIn: true, Email: "a@hq"}),
		"a signed-in user":     gates.NewSession(signedIn),
		"direct access":        Direct(t.Context(), store, DirectOptions{User: "nina"}),
		"direct, with no name": Direct(t.Context(), store, DirectOptions{}),
	}
}

// describeAuthorization returns who acts and which tenants they can reach, or the class of the error.
func describeAuthorization(s *Session, permission string, named *api.Caller) string {
	d, user, err := s.authorizeApprovals(permission, named)
	if err != nil {
		return string(driver.ClassOf(err))
	}
	text := fmt.Sprintf("%s@%s in all", user.Principal, user.Tenant)
	if tenants := d.Gate().Limits().Tenants; tenants != nil {
		text = fmt.Sprintf("%s@%s in %v", user.Principal, user.Tenant, tenants)
	}
	for field, value := range reflect.ValueOf(user).Fields() {
		if !field.Anonymous && !value.IsZero() {
			text += strings.TrimSuffix(fmt.Sprintf(" %s=%v", field.Name, value), "=true")
		}
	}
	return text
}

// The table in testdata has a row for each type of credential, each form of a named caller, and each permission.
func TestWhoActsAndWhatTheySee(t *testing.T) { // [Q3, S1]
	var got strings.Builder
	sessions := sessionsOfEachType(t)
	for _, name := range slices.Sorted(maps.Keys(sessions)) {
		fmt.Fprintln(&got, name)
		for _, named := range []*api.Caller{
			nil, {Principal: "ann"}, {Tenant: "acme"}, {Principal: "bob", Tenant: "hq"}, {Tenant: "\x00"},
		} {
			permissions := map[string][]string{} // by result
			for _, permission := range []string{Execute, Approve, Audit, Operate} {
				result := describeAuthorization(sessions[name], permission, named)
				permissions[result] = append(permissions[result], permission)
			}
			label := "nobody"
			if named != nil {
				label = fmt.Sprintf("%q", named.Principal+"@"+named.Tenant)
			}
			for _, result := range slices.Sorted(maps.Keys(permissions)) {
				fmt.Fprintf(&got, "  names %-8s  %-29s  %s\n", label, strings.Join(permissions[result], " "), result)
			}
		}
	}
	const table = "testdata/authorization.txt"
	if needtest.Getenv("PAWL_RENEW") == "1" {
		must.Succeed(t, os.WriteFile(table, []byte(got.String()), 0o644))
	}
	if diff := cmp.Diff(string(must.Value(os.ReadFile(table))), got.String()); diff != "" {
		t.Errorf("if this change is intended, run the test with PAWL_RENEW=1 (-want +got):\n%s", diff)
	}
}

func TestApprovalsKeepTheCredentialsKindsAndIssuers(t *testing.T) { // [S1]
	session := sessionsOfEachType(t)["a signed-in user"]
	session.credential.Limits.Kinds = []string{"refund"}
	session.credential.Limits.Issuers = []string{"billing"}
	for _, named := range []*api.Caller{nil, {Principal: "bob", Tenant: "hq"}} {
		for _, permission := range []string{Execute, Approve, Audit, Operate} {
			d, _, err := session.authorizeApprovals(permission, named)
			must.Succeed(t, err)
			got := d.Gate().Limits()
			if !slices.Equal(got.Kinds, []string{"refund"}) || !slices.Equal(got.Issuers, []string{"billing"}) {
				t.Errorf("%s for %v: got the limits %+v, want the credential's", permission, named, got)
			}
		}
	}
}
