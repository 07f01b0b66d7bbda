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
	attemptLifetime = 15 * time.Minute // how long a user can take at the identity provider
	maxAttempts     = 20               // per browser; more cookies could overflow a proxy's header buffer
	attemptCookie   = "attempt-"

	signOutCookie     = "signed-out"
	maxCookieLifetime = 400 * 24 * time.Hour // the limit that browsers enforce
)

// A signInAttempt is one run of the OpenID Connect authorization code flow.
//
// redirectToProvider seals (encrypts and authenticates) the attempt into the OAuth state parameter, and stores the PKCE
// verifier in a cookie. handleOpenIDCallback requires both, so only the browser that started an attempt can finish it.
// Each attempt has its own cookie, so that several tabs can sign in concurrently.
type signInAttempt struct {
	ID    string // suffix of the verifier cookie's name
	Next  string // page to open after signing in
	Since int64  `json:",omitempty"` // Unix start time of the session being renewed; zero for a new session
}

// deriveNonce computes the ID token's nonce from the PKCE verifier, so that the cookie only has to store the verifier.
func deriveNonce(verifier string) string {
	hash := sha256.Sum256([]byte("nonce " + verifier))
	return base64.RawURLEncoding.EncodeToString(hash[:])
}

func signInAtProvider(v *pageContext) error {
	return v.redirectToProvider(signInAttempt{Next: v.r.FormValue("next")})
}

func (v *pageContext) redirectToProvider(attempt signInAttempt) error {
	config, err := v.console.provider.discover(v.ctx)
	if err != nil {
		return err
	}
	attempt.ID = rand.Text()[:8]
	attempt.Next = sanitizeRedirect(attempt.Next)
	verifier := oauth2.GenerateVerifier()
	v.evictOldestAttempt()
	v.setCookie(attemptCookie+attempt.ID, verifier, attemptLifetime)

	options := []oauth2.AuthCodeOption{oidc.Nonce(deriveNonce(verifier)), oauth2.S256ChallengeOption(verifier)}
	if v.signedOutAt() != 0 {
		options = append(options, v.console.provider.reauthenticationOptions()...)
	}
	state := v.console.sealer.seal("attempt", attempt, attemptLifetime)
	http.Redirect(v.w, v.r, config.AuthCodeURL(state, options...), http.StatusSeeOther)
	return nil
}

// reauthenticationOptions returns the parameters that make the identity provider prompt the user. Without them, it
// could silently sign in the browser's previous user again.
func (p *identityProvider) reauthenticationOptions() []oauth2.AuthCodeOption {
	if p.Issuer == "https://accounts.google.com" { // Google doesn't document prompt=login
		return []oauth2.AuthCodeOption{oauth2.SetAuthURLParam("prompt", "select_account")}
	}
	return []oauth2.AuthCodeOption{
		oauth2.SetAuthURLParam("prompt", "login"),
		oauth2.SetAuthURLParam("max_age", fmt.Sprint(attemptLifetime.Seconds())), // adds auth_time to the ID token
	}
}

// evictOldestAttempt deletes one verifier cookie if the browser has reached maxAttempts. Browsers send the oldest
// cookie first.
func (v *pageContext) evictOldestAttempt() {
	prefix := v.newCookie(attemptCookie).Name // outside the loop, because it parses the Host header, which can be long
	var ids []string
	for _, c := range v.r.Cookies() {
		id, found := strings.CutPrefix(c.Name, prefix)
		if found {
			ids = append(ids, id)
		}
	}
	if len(ids) >= maxAttempts {
		v.deleteCookie(attemptCookie + ids[0])
	}
}

// handleOpenIDCallback serves the redirect URI, to which the identity provider returns the browser.
func handleOpenIDCallback(v *pageContext) error {
	var attempt signInAttempt
	until, authentic := v.console.sealer.openIgnoringExpiry("attempt", v.Value("state"), &attempt)
	verifier := v.cookieValue(attemptCookie + attempt.ID)
	v.deleteCookie(attemptCookie + attempt.ID)
	if !authentic || verifier == "" || now() >= until {
		if authentic && v.identifyUser() == nil { // already signed in, in another tab or before pressing Back
			return v.redirect(sanitizeRedirect(attempt.Next))
		}
		return v.redisplayForm(signInPage(attempt.Next),
			errRefused("this sign-in took too long, or began in another browser; try again"))
	}
	err := v.finishAttempt(attempt, verifier)
	if err != nil {
		return v.redisplayForm(signInPage(attempt.Next), err)
	}
	v.deleteCookie(signOutCookie)
	return v.redirect(sanitizeRedirect(attempt.Next))
}

// finishAttempt exchanges the authorization code for an ID token, and saves the session. Its errors are shown to the
// user, so they omit the identity provider's response.
func (v *pageContext) finishAttempt(attempt signInAttempt, verifier string) error {
	signIn := signInRecord{OpenID: true, Since: cmp.Or(attempt.Since, now())}
	// A renewal must not extend a session beyond its lifetime, or undo a sign-out.
	if v.console.remainingLifetime(signIn.Since) <= 0 || attempt.Since != 0 && v.signedOutAt() != 0 {
		return errRefused("your session has ended; sign in again")
	}
	t, err := v.console.provider.exchangeCode(v.ctx, verifier, v.r.Form)
	if err != nil {
		return v.hideProviderError(err)
	}
	// Check that the user authenticated after the last sign-out. An identity provider can ignore prompt=login, and a
	// user can remove it from the URL.
	authTime, known := t.claims["auth_time"].(float64)
	if known && authTime+keyset.ClockLeeway.Seconds() < float64(v.signedOutAt()) {
		v.logRejectedSignIn("after a sign-out, the identity provider didn't reauthenticate the user")
		return errRefused("the previous user is still signed in at your organization; sign out there, and try again")
	}
	signIn.Token = t.idToken
	credential, err := v.authenticate(signIn)
	if err != nil {
		return err
	}
	if v.console.provider.UserInfo {
		credential, err = v.console.provider.addUserInfo(v.ctx, credential, t)
		if err != nil {
			return v.hideProviderError(err)
		}
	}
	if credential.Email == "" && attempt.Since == 0 { // not again for each renewal
		v.console.backend.Log.WarnContext(v.ctx, "pawl: the identity provider sent no email address for a user, "+
			"so only their entry in people prevents self-approval; request the scope email, or set userinfo",
			"principal", credential.Caller.Principal)
	}
	claim := v.console.provider.groupsClaim()
	if len(credential.Groups) == 0 && claim != "" {
		distributed, _ := t.claims["_claim_names"].(map[string]any) // OpenID Connect Core 5.6.2
		signIn.Overage = distributed[claim] != nil
		v.console.backend.Log.InfoContext(v.ctx, "pawl: the identity provider sent no groups for a user",
			"principal", credential.Caller.Principal, "claim", claim, "overage", signIn.Overage)
	}
	if v.console.provider.hasSecret() {
		signIn.Token = ""
		signIn.Person = newUserClaims(credential, t.expiry, v.console.backend.Gates.GivesRole)
	}
	return v.saveSignIn(signIn, credential)
}

// hideProviderError logs cause, and returns a generic error for the user.
func (v *pageContext) hideProviderError(cause error) error {
	v.logRejectedSignIn(cause.Error())
	if v.Value("error") == "access_denied" {
		return errRefused("the identity provider didn't sign you in; ask your administrator for access to Pawl")
	}
	return errRefused("the identity provider didn't sign you in; see the server's log for the cause")
}

// rememberSignOut stores the sign-out time in a cookie, so that this browser's next sign-in requires reauthentication.
func (v *pageContext) rememberSignOut() {
	v.setCookie(signOutCookie, v.console.sealer.seal(signOutCookie, now(), maxCookieLifetime), maxCookieLifetime)
}

// signedOutAt returns the Unix time of this browser's last sign-out. It returns zero if there was none, or if a user
// has since signed in through the identity provider.
func (v *pageContext) signedOutAt() (at int64) {
	if !v.console.sealer.open(signOutCookie, v.cookieValue(signOutCookie), &at) {
		return 0
	}
	return at
}
