package openidconnect

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/secrets/websession"
)

// A pending login travels encrypted in the OAuth state parameter, so that any number of them can be in
// progress in one browser. A small login cookie with a random value binds them to that browser (RFC 6749,
// section 10.12). Later logins reuse the cookie. Requests that are sent before the first response arrives
// each get a cookie with another name, so that they do not overwrite each other.
const (
	// pageSuffixLength is the length of the random suffix in the name of a page's login cookie.
	pageSuffixLength = 6
	// sharedCookieNames is the number of names for the login cookies of all other requests. It is
	// limited because a client can send hundreds of requests at once.
	sharedCookieNames = 32
	// sharedSuffixLength is the length of the numeric suffix in those names.
	sharedSuffixLength = 2
	// querySuffix ends the name of the cookie that holds a long query string during a login.
	querySuffix = "query"
	// maxStateURL is the longest path and query in the state parameter, in bytes after compression.
	// Providers limit the length of their URLs.
	maxStateURL = 512
	// restartMark starts the cookie name's suffix, and so the state parameter, of a second attempt. It shows
	// even if the browser drops the cookie. rand.Text has no "0".
	restartMark = "0R"

	// A page's login cookie outlives the login, so that an expired state parameter still tells where to start
	// again. Only the cookie that later logins reuse is kept for long, because many tabs can each get a new one.
	newCookieSeconds    = daySeconds
	reusedCookieSeconds = 30 * daySeconds
)

// pendingLogin is an authorization request that waits for its callback.
type pendingLogin struct {
	// ID identifies the login, so that it can be completed only once. It is also the nonce.
	ID string `json:"s"`
	// HasNonce is set if the authorization request had a nonce.
	HasNonce bool   `json:"n,omitempty"`
	Verifier string `json:"v,omitempty"`
	Client   string `json:"c"`
	// RedirectURI is "" if the callback is the URL that started the login.
	RedirectURI string `json:"r,omitempty"`
	// Origin, Path and Query are those of the request that started the login.
	Origin  string `json:"o"`
	Path    string `json:"p"`
	Query   string `json:"q,omitempty"`
	Expires int64  `json:"e"`
	// Restarted is set if this login is the second attempt, after which there is no third.
	Restarted bool `json:"a,omitempty"`
	// Needs is the needsDigest of the config that began the login. It is "" for a data plane of 0.12.0.
	Needs string `json:"k,omitempty"`
	// Claims is the keptClaimsDigest of the request that began the login.
	Claims string `json:"m,omitempty"`
}

func (l *pendingLogin) callbackURL() string {
	if l.RedirectURI == "" {
		return l.Origin + l.Path
	}
	return l.RedirectURI
}

func (l *pendingLogin) nonce() string {
	if l.HasNonce {
		return l.ID
	}
	return ""
}

// loginCookies yields the name suffix and the value of each login cookie in the request.
func (r *request) loginCookies() iter.Seq2[string, string] {
	return func(yield func(suffix, value string) bool) {
		for name, value := range r.requestCookies() {
			if suffix, ok := strings.CutPrefix(name, r.sessions.loginPrefix); ok && isLoginSuffix(suffix) && !yield(suffix, value) {
				return
			}
		}
	}
}

func isLoginSuffix(s string) bool {
	if s == querySuffix || s == doneSuffix {
		return true
	}
	return (len(s) == pageSuffixLength || len(s) == sharedSuffixLength) && isRandomText(s)
}

// isRandomText reports whether s has only capital letters and digits.
func isRandomText(s string) bool {
	return !strings.ContainsFunc(s, func(c rune) bool { return (c < 'A' || c > 'Z') && (c < '0' || c > '9') })
}

func (r *request) hideLoginCookies() {
	var space [8]string
	names := space[:0]
	for suffix := range r.loginCookies() {
		names = append(names, r.x.Text.Concat(r.sessions.loginPrefix, suffix))
	}
	if len(names) > 0 {
		websession.RemoveCookies(r.x, names...)
	}
}

// browserBinding returns the login cookie to use, which is new if the request has none of its kind, and when it expires.
func (r *request) browserBinding(login *pendingLogin) (suffix, value string, expires int64) {
	suffix = rand.Text()[:pageSuffixLength]
	switch {
	case !r.acceptsHTML():
		suffix = fmt.Sprintf("%0*d", sharedSuffixLength, r.records.nextCookieName.Add(1)%sharedCookieNames)
	case login.Restarted:
		suffix = restartMark + suffix[len(restartMark):]
	}

	value = rand.Text()
	keep := int64(newCookieSeconds)
	if s, v := r.findLoginCookie(len(suffix), strings.HasPrefix(suffix, restartMark)); s != "" {
		suffix = s
		value = v
		keep = reusedCookieSeconds
	}
	if len(suffix) == sharedSuffixLength || r.needsFreshCookie() {
		keep = 0
	}
	return suffix, value, max(login.Expires, r.now+keep)
}

// needsFreshCookie reports whether the callback is a cross-site POST for which the login cookie cannot have
// SameSite=None. Chrome sends such a cookie only in its first two minutes.
func (r *request) needsFreshCookie() bool {
	return r.ResponseMode == "form_post" && !r.cookieAttributes(&r.sessions.login).Secure
}

// findLoginCookie returns the request's first login cookie of a kind. Its suffix is "" if there is none.
func (r *request) findLoginCookie(suffixLength int, restarted bool) (suffix, value string) {
	valueLength := len(rand.Text())
	for s, v := range r.loginCookies() {
		if len(s) == suffixLength && strings.HasPrefix(s, restartMark) == restarted && len(v) == valueLength && isRandomText(v) {
			return s, v
		}
	}
	return "", ""
}

// extendLoginCookie keeps the cookie that later logins will reuse, in case the user has bookmarked the provider's page.
func (r *request) extendLoginCookie() {
	suffix, value := r.findLoginCookie(pageSuffixLength, false)
	if suffix == "" || r.needsFreshCookie() {
		return
	}
	line := r.loginCookieLine(suffix, value, r.now+reusedCookieSeconds)
	if r.issuedBytes()+len(line)+len(r.returnURL()) <= websession.MaxIssuedBytes {
		r.cookies = append(r.cookies, line)
	}
}

// loginCookieLine returns the Set-Cookie value of a login cookie.
func (r *request) loginCookieLine(suffix, value string, expires int64) string {
	a := r.cookieAttributes(&r.sessions.login)
	if r.ResponseMode == "form_post" && a.Secure && a.SameSite == "Default" {
		a.SameSite = "None" // the callback is a cross-site POST
	}
	return r.sessions.loginPrefix + suffix + "=" + value + a.String() + websession.Persistent(r.now, expires-r.now)
}

// saveLogin returns the state parameter of a login and sets its login cookie. If the query is too long
// for the state parameter, it also returns the Set-Cookie value that holds it.
//
// The state's plaintext is the login as JSON, a zero byte, and the compressed path and query if they are long.
func (r *request) saveLogin(login pendingLogin) (state, queryCookie string, err error) {
	var compressed []byte
	if len(login.Path)+len(login.Query) > maxStateURL {
		compressed = compressURL(login.Path + "\n" + login.Query)
		if login.Query != "" && len(compressed) > maxStateURL {
			query, err := r.encryptValue(compressURL(login.Query), "query "+login.ID)
			if err != nil {
				return "", "", err
			}
			compressed = compressURL(login.Path)
			queryCookie = r.loginCookieLine(querySuffix, query, login.Expires)
		}

		login.Path = ""
		login.Query = ""
	}

	plain, err := pdk.EncodeJSON(login)
	if err != nil {
		return "", "", err
	}

	suffix, binding, expires := r.browserBinding(&login)
	if state, err = r.encryptValue(slices.Concat(plain, []byte{0}, compressed), "login "+binding); err != nil {
		return "", "", err
	}

	r.cookies = append(r.cookies, r.loginCookieLine(suffix, binding, expires))
	// Some providers return the state parameter with other percent-encoding, so avoid the "~".
	return suffix + "." + strings.Replace(state, "~", ".", 1), queryCookie, nil
}

// loadLogin returns the login that the request's state parameter holds, which may have expired. It returns
// nil if the browser lacks the login's cookie.
func (r *request) loadLogin() *pendingLogin {
	for suffix, binding := range r.loginCookies() {
		wanted, state, _ := strings.Cut(r.callbackArg("state"), ".")
		if suffix != wanted {
			continue
		}

		login := new(pendingLogin)
		plain, compressed, _ := bytes.Cut(r.decryptValue(strings.Replace(state, ".", "~", 1), "login "+binding), []byte{0})
		if json.Unmarshal(plain, login) != nil {
			continue
		}

		if len(compressed) > 0 {
			login.Path, login.Query, _ = strings.Cut(decompressURL(compressed), "\n")
		}
		if query := r.decryptValue(r.valueAtLocation("cookie", r.sessions.loginPrefix+querySuffix), "query "+login.ID); query != nil {
			login.Query = decompressURL(query)
		}
		return login
	}

	return nil
}
