package console

import (
	"cmp"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net/http"
	"strings"
	"time"

	"github.com/coreos/go-oidc/v3/oidc"
	"golang.org/x/oauth2"

	"github.com/pawl-go/pawl/internal/keyset"
)

const (
	longestAttempt = 15 * time.Minute // for a person at the provider
	mostAttempts   = 20               // in one browser; without a limit, their cookies would outgrow a proxy's buffer
	attemptCookie  = "attempt-"

	signOutCookie = "signed-out"
	longestCookie = 400 * 24 * time.Hour // that browsers keep
)

// attempt is one visit to the provider, and travels sealed in the parameter state. Each attempt has its own cookie, with the PKCE
// verifier, so that several tabs can sign in at the same time.
type attempt struct {
	ID    string // names the cookie
	Next  string
	Since int64 `json:",omitempty"` // of the sign-in that this attempt renews; zero if the person asked to sign in
}

// nonceOf derives the nonce, so that an attempt's cookie stays small.
func nonceOf(verifier string) string {
	hash := sha256.Sum256([]byte("nonce " + verifier))
	return base64.RawURLEncoding.EncodeToString(hash[:])
}

func signInAtProvider(v *visit) error { return v.toProvider(attempt{Next: v.r.FormValue("next")}) }

func (v *visit) toProvider(a attempt) error {
	config, err := v.c.provider.discover(v.ctx)
	if err != nil {
		return err
	}
	a.ID = rand.Text()[:8]
	a.Next = ownPage(a.Next)
	verifier := oauth2.GenerateVerifier()
	v.dropOldAttempt()
	v.setCookie(attemptCookie+a.ID, verifier, longestAttempt)

	options := []oauth2.AuthCodeOption{oidc.Nonce(nonceOf(verifier)), oauth2.S256ChallengeOption(verifier)}
	if v.signedOutAt() != 0 {
		options = append(options, v.c.provider.askWho()...)
	}
	state := v.c.sealer.seal("attempt", a, longestAttempt)
	http.Redirect(v.w, v.r, config.AuthCodeURL(state, options...), http.StatusSeeOther)
	return nil
}

// askWho returns the parameters for a provider that may still know the last person at this browser.
func (p *provider) askWho() []oauth2.AuthCodeOption {
	if p.Issuer == "https://accounts.google.com" { // its documentation doesn't have prompt=login
		return []oauth2.AuthCodeOption{oauth2.SetAuthURLParam("prompt", "select_account")}
	}
	return []oauth2.AuthCodeOption{
		oauth2.SetAuthURLParam("prompt", "login"),
		oauth2.SetAuthURLParam("max_age", fmt.Sprint(longestAttempt.Seconds())), // makes the ID token have auth_time
	}
}

// dropOldAttempt makes room for one more attempt. Browsers send the oldest cookie first.
func (v *visit) dropOldAttempt() {
	var ids []string
	for _, c := range v.r.Cookies() {
		id, found := strings.CutPrefix(c.Name, v.cookie(attemptCookie).Name)
		if found {
			ids = append(ids, id)
		}
	}
	if len(ids) >= mostAttempts {
		v.deleteCookie(attemptCookie + ids[0])
	}
}

func backFromProvider(v *visit) error {
	var a attempt
	until, genuine := v.c.sealer.openExpired("attempt", v.Value("state"), &a)
	verifier := v.cookieValue(attemptCookie + a.ID)
	v.deleteCookie(attemptCookie + a.ID)
	if !genuine || verifier == "" || now() >= until {
		if genuine && v.identify() == nil { // in another tab, or before the back button
			return v.redirect(ownPage(a.Next))
		}
		return v.again(signInPage(a.Next), refused("this sign-in took too long, or began in another browser; try again"))
	}
	err := v.finishAttempt(a, verifier)
	if err != nil {
		return v.again(signInPage(a.Next), err)
	}
	v.deleteCookie(signOutCookie)
	return v.redirect(ownPage(a.Next))
}

// finishAttempt signs the person in. Its errors are for the page.
func (v *visit) finishAttempt(a attempt, verifier string) error {
	p := proof{OpenID: true, Since: cmp.Or(a.Since, now())}
	if v.c.remaining(p.Since) <= 0 || a.Since != 0 && v.signedOutAt() != 0 {
		return refused("your sign-in has ended; sign in again")
	}
	t, err := v.c.provider.exchange(v.ctx, verifier, v.r.Form)
	if err != nil {
		return v.refusedByProvider(err)
	}
	// A provider can ignore prompt=login, and a person can delete it from the address.
	asked, known := t.claims["auth_time"].(float64)
	if known && asked+keyset.ClockLeeway.Seconds() < float64(v.signedOutAt()) {
		v.noteRefused("after a sign-out, the identity provider didn't ask who the person is")
		return refused("your organization still has the last person's sign-in; sign out there, and try again")
	}
	p.Token = t.id
	who, err := v.authenticate(p)
	if err != nil {
		return err
	}
	if len(who.Groups) == 0 && v.c.provider.UserInfo {
		who, err = v.c.provider.addUserInfo(v.ctx, who, t)
		if err != nil {
			return v.refusedByProvider(err)
		}
	}
	claim := v.c.provider.groupsClaim()
	if len(who.Groups) == 0 && claim != "" {
		elsewhere, _ := t.claims["_claim_names"].(map[string]any) // OpenID Connect Core 5.6.2
		p.Overage = elsewhere[claim] != nil
		v.c.entrance.Log.InfoContext(v.ctx, "pawl: the identity provider named none of a person's groups",
			"principal", who.Caller.Principal, "claim", claim, "overage", p.Overage)
	}
	if v.c.provider.hasSecret() {
		p.Token = ""
		p.Person = personOf(who, t.expiry, v.c.entrance.Gates.GivesRole)
	}
	return v.keepProof(p, who)
}

func (v *visit) refusedByProvider(cause error) error {
	v.noteRefused(cause.Error())
	return refused("the identity provider didn't sign you in; the server's log says why")
}

// rememberSignOut makes the provider ask who is there at this browser's next sign-in.
func (v *visit) rememberSignOut() {
	v.setCookie(signOutCookie, v.c.sealer.seal(signOutCookie, now(), longestCookie), longestCookie)
}

// signedOutAt is zero unless somebody signed out in this browser, and nobody has signed in at the provider since then.
func (v *visit) signedOutAt() (at int64) {
	if !v.c.sealer.open(signOutCookie, v.cookieValue(signOutCookie), &at) {
		return 0
	}
	return at
}
