package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/pawl-go/pawl"
	"github.com/pawl-go/pawl/client"
	"github.com/pawl-go/pawl/driver"
	"github.com/pawl-go/pawl/internal/testkit/enginetest"
	"github.com/pawl-go/pawl/internal/testkit/granttest"
	"github.com/pawl-go/pawl/internal/testkit/must"
)

const signedGrantsConfig = `store: sqlite:pawl.db
listen: 127.0.0.1:0
grant_issuers: {support: %q, finance: %q}
credentials:
  app: {token_file: app, rights: [execute, on_behalf], issuers: [support, finance, this-store, ""]}
  operator: {token_file: operator, principal: carol, rights: [issue, operate, revoke]}
  support-only: {token_file: support-only, principal: dave, rights: [audit, revoke], issuers: [support]}
  other-tenant: {token_file: other-tenant, principal: erin, rights: [audit], tenants: [other]}
`

// grantServer is a server that accepts the grants of two other services.
type grantServer struct {
	*deployment
	support, finance *granttest.Issuer
	realm            string
	issuedAt         time.Time
}

func startGrantServer(t *testing.T) *grantServer {
	t.Parallel()
	s := &grantServer{
		deployment: &deployment{T: t, dir: t.TempDir()},
		support:    must.Value(granttest.NewIssuer("support", t.TempDir())),
		finance:    must.Value(granttest.NewIssuer("finance", t.TempDir())),
	}
	s.write("pawl.yaml", fmt.Sprintf(signedGrantsConfig, s.support.PublicKeys, s.finance.PublicKeys))
	for _, name := range []string{"app", "operator", "support-only", "other-tenant"} {
		s.write(name, "the-bearer-token-of-"+name)
	}
	s.start()
	s.issuedAt = granttest.FirstIssueTime(time.Now())
	s.realm = realmIn(t, s.want(0, "", "check", "realm"))
	return s
}

func realmIn(t *testing.T, report string) string {
	t.Helper()
	match := regexp.MustCompile(`realm = (\S+)`).FindStringSubmatch(report)
	if match == nil {
		t.Fatalf("pawl check doesn't show the realm:\n%s", report)
	}
	return match[1]
}

// want runs a command with a credential, or on the store if that is empty. Its output must have all the texts.
func (s *grantServer) want(exitCode int, credential, line string, texts ...string) string {
	s.Helper()
	args := strings.Fields(line)
	switch {
	case credential != "":
		args = append(args, "--server", s.url)
	case !strings.Contains(line, "--store"):
		args = append(args, "--config", "pawl.yaml")
	}
	var out bytes.Buffer
	c := command(s.T, s.dir, args...)
	c.Dir, c.Stdout, c.Stderr = s.dir, &out, &out
	c.Env = append(c.Env, "PAWL_TOKEN=the-bearer-token-of-"+credential)
	if strings.Contains(line, "--signed-grant -") {
		c.Stdin = strings.NewReader(read(s.T, filepath.Join(s.dir, "grant.jwt")))
	}
	if err := c.Run(); c.ProcessState.ExitCode() != exitCode {
		s.Errorf("%q as %q: %v, want the exit code %d\n%s", line, credential, err, exitCode, &out)
	}
	for _, text := range texts {
		if !strings.Contains(out.String(), text) {
			s.Errorf("%q as %q doesn't print %q:\n%s", line, credential, text, &out)
		}
	}
	return out.String()
}

// sign returns Alice's grant, and also saves it in grant.jwt.
func (s *grantServer) sign(issuer *granttest.Issuer, id, amount string) pawl.Token {
	token := must.Value(issuer.Sign(s.Context(), driver.SignedGrant{
		ID: id, Realm: s.realm, IssuedAt: s.issuedAt, For: driver.Caller{Principal: "alice", Tenant: "shop"},
		Intent: driver.Intent{Kind: "credit.create", Details: fmt.Sprintf(`{"amount": %q}`, amount)},
	}))
	s.write("grant.jwt", token+"\r\n")
	return pawl.Token(token)
}

type signedCredit struct {
	Amount string `json:"amount"`
}

func (signedCredit) Kind() string { return "credit.create" }

func (signedCredit) Perform(context.Context, pawl.Call[signedCredit]) (pawl.Outcome, error) {
	return pawl.Succeeded("cr_1"), nil
}

func (s *grantServer) execute(under pawl.SingleUse) (pawl.Operation, error) {
	gate := must.Value(client.Open(s.url, "the-bearer-token-of-app", &client.Options{Passive: true},
		pawl.Handle(signedCredit{})))
	defer func() { must.Succeed(s.T, gate.Close()) }()
	return gate.Execute(s.Context(), pawl.Request{
		Under: under, Caller: pawl.Caller{Principal: "alice", Tenant: "shop"}, Intent: signedCredit{Amount: "250.00"},
	})
}

const asAlice = " --for alice --tenant shop"

func TestLookupFindsAnotherIssuersGrant(t *testing.T) {
	s := startGrantServer(t)
	notFound := driver.ExitCode(driver.ErrNotFound)
	paid := must.Value(s.execute(s.sign(s.support, "g-1", "250.00"))).ID
	s.want(0, "", "status g-1", paid)
	s.want(0, "", "history g-1", paid)
	s.want(0, "app", "status g-1"+asAlice, paid)
	s.want(0, "operator", "history g-1", paid)
	s.want(0, "support-only", "history g-1 --tenant shop", paid)

	// [S1]
	s.want(notFound, "app", "status g-1 --for mallory --tenant shop")
	s.want(notFound, "other-tenant", "history g-1")
	s.want(notFound, "operator", "history g-1 --tenant other")

	s.want(notFound, "", "status g-2", `["finance" "support"]`, "revoke its token")
	s.want(notFound, "app", "status g-2"+asAlice, `["finance" "support"]`)
	s.want(notFound, "support-only", "history g-2", `of ["support"] were searched`)
	s.want(notFound, "", "status g-1 --store sqlite:pawl.db", "from another service may have been used")
}

func TestLookupListsEachIssuerThatUsedAnID(t *testing.T) {
	s := startGrantServer(t)
	invalid, notFound := driver.ExitCode(driver.ErrInvalid), driver.ExitCode(driver.ErrNotFound)
	first := must.Value(s.execute(s.sign(s.support, "g-1", "250.00"))).ID
	second := must.Value(s.execute(s.sign(s.finance, "g-1", "250.00"))).ID
	s.want(invalid, "", "status g-1", first, second)
	s.want(invalid, "app", "status g-1"+asAlice, first, second)
	s.want(invalid, "operator", "history g-1", first, second, `"finance"`)
	s.want(invalid, "operator", "resolve g-1 failed --reason checked", first, second)
	if out := s.want(0, "support-only", "history g-1", first); strings.Contains(out, second) {
		t.Errorf("a credential sees an issuer outside its limits:\n%s", out)
	}

	// The success of another issuer's grant isn't that of the store's own.
	s.want(0, "operator", `issue g-1 --kind credit.create --details {"amount":"250.00"}`+asAlice)
	s.want(notFound, "app", "status g-1"+asAlice, first, second)
	s.want(notFound, "", "status g-1 --tenant shop", "wasn't used yet", first, second)
	own := must.Value(s.execute(pawl.Grant{ID: "g-1", Tenant: "shop"})).ID
	s.want(0, "app", "status g-1"+asAlice, own)
	s.want(invalid, "operator", "history g-1 --tenant shop", own, first, second)
	operator := must.Value(client.Open(s.url, "the-bearer-token-of-operator", nil))
	defer func() { must.Succeed(t, operator.Close()) }()
	if found := must.Value(operator.Find(t.Context(), pawl.Grant{ID: "g-1", Tenant: "shop"})); found.ID != own {
		t.Errorf("Find returns %s, want the store's own grant", found.ID)
	}
}

func TestRevokeASignedGrant(t *testing.T) { // [R2]
	s := startGrantServer(t)
	const revoke = "revoke --reason mistake "
	notFound, refused := driver.ExitCode(driver.ErrNotFound), driver.ExitCode(driver.ErrRefused)
	for i, way := range [][2]string{{"", "grant.jwt"}, {"", "-"}, {"operator", "grant.jwt"}, {"operator", "-"}} {
		id := fmt.Sprint("g-", i)
		token := s.sign(s.support, id, "250.00")
		s.want(notFound, way[0], revoke+id, "nothing was revoked", "stays usable until you revoke its signed token")
		s.want(0, way[0], revoke+"--signed-grant "+way[1], fmt.Sprintf(`%q of the issuer "support" is revoked`, id))
		s.want(notFound, way[0], revoke+id, "already revoked")
		if _, err := s.execute(token); driver.ReasonOf(err) != "revoked" {
			t.Errorf("%v: the revoked grant returns %v", way, err)
		}
	}

	token := s.sign(s.finance, "paid", "250.00")
	s.want(notFound, "support-only", revoke+"--signed-grant grant.jwt", "outside this credential's limits")
	paid := must.Value(s.execute(token)).ID
	s.want(refused, "operator", revoke+"--signed-grant grant.jwt", "already used", paid)
	s.want(refused, "operator", revoke+"paid", "already used", paid)

	invalid := driver.ExitCode(driver.ErrInvalid)
	s.want(invalid, "", revoke, "either")
	s.want(invalid, "", revoke+"paid --signed-grant grant.jwt", "either")
	s.want(invalid, "", revoke+"--signed-grant pawl.yaml", "only the token")
	s.want(driver.ExitCode(driver.ErrMisconfigured), "", revoke+"--signed-grant - --store sqlite:pawl.db", "--config")
	if out := s.want(invalid, "", revoke+"--signed-grant "+string(token)); strings.Contains(out, string(token[:40])) {
		t.Errorf("the error has the token: %s", out) // [S2]
	}
}

// An issuer that didn't keep a token can sign its claims again. Only the issuer and the ID identify the grant.
func TestRevokeAGrantThatWasSignedAgain(t *testing.T) {
	s := startGrantServer(t)
	const revoke = "revoke --reason mistake --signed-grant grant.jwt"
	original := s.sign(s.support, "g-1", "250.00")
	s.sign(s.support, "g-1", "1.00")
	s.want(0, "operator", revoke)
	if _, err := s.execute(original); driver.ReasonOf(err) != "revoked" {
		t.Errorf("the original token returns %v", err)
	}
	var history struct {
		Operation struct{ Details signedCredit }
	}
	must.Succeed(t, json.Unmarshal([]byte(s.want(0, "operator", "history g-1 --json")), &history))
	if got := history.Operation.Details.Amount; got != "1.00" {
		t.Errorf("the record has the amount %s, want the one that was signed again", got)
	}

	original = s.sign(s.support, "g-2", "250.00")
	s.sign(s.support, "g-22", "250.00")
	s.want(0, "operator", revoke, `"g-22" of the issuer "support"`)
	s.sign(s.finance, "g-2", "250.00")
	s.want(0, "operator", revoke, `"g-2" of the issuer "finance"`)
	if _, err := s.execute(original); err != nil {
		t.Errorf("after revoking another ID and another issuer's grant: %v", err)
	}
}

// Microsoft's library adds nbf with the current time when it signs a grant's claims again.
func TestRevocationWithALaterNotBeforeSaysWhatToDo(t *testing.T) {
	s := startGrantServer(t)
	parts := strings.Split(string(s.sign(s.support, "g-1", "250.00")), ".")
	claims := must.Value(base64.RawURLEncoding.DecodeString(parts[1]))
	parts[1] = base64.RawURLEncoding.EncodeToString(fmt.Appendf(nil, `{"nbf":%d,%s`, s.issuedAt.Unix()+60, claims[1:]))
	token := strings.Join(parts, ".")
	const consequence, advice = "nothing was revoked", "omit nbf or set it to iat"
	s.write("grant.jwt", token)
	s.want(driver.ExitCode(pawl.ErrInvalid), "operator", "revoke --reason mistake --signed-grant grant.jwt",
		consequence, advice)

	operator := must.Value(client.Open(s.url, "the-bearer-token-of-operator", &client.Options{Passive: true}))
	defer func() { must.Succeed(t, operator.Close()) }()
	err := operator.Revoke(t.Context(), pawl.Token(token), pawl.Revocation{Reason: "mistake"})
	if !errors.Is(err, pawl.ErrInvalid) || !regexp.MustCompile(consequence+".*"+advice).MatchString(err.Error()) {
		t.Errorf("over HTTP: got %v", err)
	}
}

func TestCheckShowsTheRealm(t *testing.T) {
	t.Parallel()
	enginetest.Run(t, enginetest.Durable(), func(t *testing.T, url string) {
		want := enginetest.OpenWithDefaultTimeout(t, url).Identity().Realm
		report := must.Value(command(t, t.TempDir(), "check", "--store", url).Output())
		if got := realmIn(t, string(report)); got != want {
			t.Errorf("the realm is shown as %s, want %s", got, want)
		}
	})
}
