package openidconnect

import (
	"net/url"
	"regexp"
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
)

// A login that goes wrong starts again, but only once, so that a browser never loops.

// ownState matches the state parameters of saveLogin. Applications use the names code and state too, as in
// /shop?code=SAVE10&state=CA.
var ownState = regexp.MustCompile(`^([0-9]{2}|[A-Z0-9]{6})\.[A-Za-z0-9]+\.[\w-]{40}`)

// isCallback reports whether the request is a provider's response to a login of this plugin, in any browser.
func (r *request) isCallback() bool {
	return ownState.MatchString(r.callbackArg("state")) && (r.callbackArg("code") != "" || r.callbackArg("error") != "")
}

// resumeOldLogin handles a callback whose login has expired or is complete. The provider's page was left open or
// is a bookmark, or the user went back to it.
func (r *request) resumeOldLogin() error {
	expired := r.now >= r.login.Expires
	if expired && r.canRestart() {
		return r.restartLogin()
	}

	var id *identity
	var err error
	if r.AuthMethods.has(bySession) {
		id, err = r.resumeSession()
	}
	switch {
	case err != nil:
		return err
	case id != nil:
		return r.sendBack(r.returnURL())
	case r.canRestart():
		return r.restartLogin()
	}
	return errInvalidLoginState
}

// guessLogin stands in for the login of a callback that came without its login cookie, and so cannot be decrypted.
// The page that began it is unknown, so it leads to the top of the site.
func (r *request) guessLogin() *pendingLogin {
	login := r.newLogin()
	login.Restarted = strings.HasPrefix(r.callbackArg("state"), restartMark)
	login.Query = ""
	login.Path = r.path()
	if login.RedirectURI != "" {
		login.Path = localPath(r.SessionCookiePath)
	}
	return &login
}

// isAtRedirectURI reports whether the request has the path of redirect_uri.
func (r *request) isAtRedirectURI() bool {
	uri := nthOrFirst(r.RedirectURI, r.client)
	if uri == "" {
		return false
	}
	u, err := url.Parse(uri)
	return err == nil && localPath(u.EscapedPath()) == r.path()
}

func (r *request) canRestart() bool { return !r.login.Restarted && r.isPageLoad() }

func (r *request) restartLogin() error {
	login := *r.login
	login.Restarted = true
	return r.redirectToLogin(login)
}

// After a login, the browser returns to its page. If it lacks the session there, it would log in forever. A
// short-lived cookie therefore names that page, and says whether the login was a second attempt.
const (
	doneSuffix  = "done"
	doneSeconds = 10
)

func doneValue(login *pendingLogin, restarted bool) string {
	page := idp.Digest(login.Origin, login.Path)[:8]
	if restarted {
		return "2" + page
	}
	return "1" + page
}

func (r *request) markLoginDone() {
	r.cookies = append(r.cookies, r.loginCookieLine(doneSuffix, doneValue(r.login, r.login.Restarted), r.now+doneSeconds))
}

func (r *request) forgetLoginDone() {
	if r.doneCookie() != "" {
		r.cookies = append(r.cookies, r.loginCookieLine(doneSuffix, "", r.now))
	}
}

func (r *request) doneCookie() string {
	return r.valueAtLocation("cookie", r.sessions.loginPrefix+doneSuffix)
}

// checkLoop marks a login as the second attempt if one for its page has just succeeded, and refuses a third.
func (r *request) checkLoop(login *pendingLogin) error {
	switch r.doneCookie() {
	case doneValue(login, false):
		login.Restarted = true
	case doneValue(login, true):
		r.forgetLoginDone() // the user may try again at once
		return operatorError{errSessionLost}
	}
	return nil
}
