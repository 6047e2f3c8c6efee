package openidconnect

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/secrets/websession"
)

// session is the first part of a session cookie. The tokens are encrypted separately, so that extending
// a session does not rewrite them. They follow in the cookie after a dot, or are stored in a
// record or in Redis.
type session struct {
	websession.Session
	Client string `json:"c,omitempty"`
	// LoggedIn is the time of the original login, in Unix seconds. It differs from Created if the
	// session was restored from the remember cookie.
	LoggedIn int64 `json:"l"`
	// OverflowUntil is when the record with the tokens expires, in Unix seconds, or 0 if there is none.
	OverflowUntil int64 `json:"o,omitempty"`
	// LocalTokens is the key of the tokens on the node that could not write the record, or "".
	LocalTokens string `json:"k,omitempty"`
	// Label names the user in the log of a logout, which verifies no tokens.
	Label string `json:"n,omitempty"`
	// Basic is the basicName of the request that started the session.
	Basic string `json:"u,omitempty"`
	// Login is the shortDigest of the ID of the browser's login that started the session, or "".
	Login string `json:"g,omitempty"`

	cookie   string // the value in the request
	tokens   string // the encrypted tokenSet
	restored bool
	// saved is set once this request has tried to write the session's record.
	saved bool
}

// issuedSession is a newly created session with its Set-Cookie values. It is reused for a short time,
// because API clients ignore cookies and would otherwise start a new session with every request.
type issuedSession struct {
	session
	cookies []string
	mark    string
	binding string
	https   bool
}

const (
	// reissueWindow is how long an issuedSession is reused, in seconds.
	reissueWindow = 60
	// maxSessionTTL is the lifetime, in seconds, of the cookies and Redis keys of sessions that have no
	// timeout.
	maxSessionTTL = 400 * 24 * 3600
	// maxLabel is the most bytes of a user's name that a session keeps.
	maxLabel = 256
)

// startsSession reports whether a caller who was authenticated by m gets a session.
func (c *config) startsSession(m authMethod) bool {
	switch {
	case m == bySession || !c.AuthMethods.has(bySession):
		return false
	case c.DisableSession != nil:
		return !c.DisableSession.has(m)
	}
	// Beside a browser login, sessions are for that login. Other callers send their credential with every request.
	return m == byCode || !c.AuthMethods.has(byCode)
}

func (s *session) keepLabel(id *identity) { s.Label = id.label[:min(len(id.label), maxLabel)] }

func (r *request) startSession(id *identity) error {
	if id.Method == byKongOAuth2 {
		return nil // tokens of the oauth2 plugin need no session: they are looked up locally, and may be valid for only one service
	}

	binding := websession.Binding(r.x, r.SessionBind)
	timeouts := r.sessions.cookie.timeouts
	reusable := r.method != byCode && len(r.cookies) == 0 && r.writesPlainNames()
	if s := id.issued.Load(); reusable && s != nil && s.binding == binding && s.https == r.isHTTPS() {
		if s.ID == "" {
			return nil // the tokens are known to be too large
		}
		left, ends := s.Remaining(timeouts, r.now)
		age := r.now - s.Created
		farFromExpiry := !ends || 10*age < left
		if age < reissueWindow && farFromExpiry && !r.records.logouts.has(r.x, s.mark) {
			r.session = s.session
			r.cookies = append(r.cookies, s.cookies...)
			return nil
		}
	}

	r.session = session{Client: id.Client, LoggedIn: r.now, Session: websession.Session{
		ID:       websession.NewID(),
		Audience: r.SessionAudience,
		Subject:  id.subject,
		Created:  r.now,
		Rolled:   r.now,
		Touched:  r.now,
	}}
	r.session.keepLabel(id)
	if r.method&(byPassword|byClientCredentials) != 0 {
		r.session.Basic = r.basicName()
	}
	if r.login != nil {
		r.session.Login = shortDigest(r.login.ID)
	}
	last := noRecord
	if r.method&(byCode|byPassword) != 0 {
		last = anyRecord
	}
	err := r.storeTokens(id.tokenSet, true)
	if err == nil {
		err = r.writeSession(id, last)
	}
	if errors.Is(err, errNoSession) {
		r.session = session{}
		err = nil
		r.log.Debug("no session started", "error", errNoSession)
	}

	if err != nil {
		r.session = session{}
	} else if reusable {
		id.issued.Store(&issuedSession{r.session, slices.Clone(r.cookies), sessionKey(r.session.ID), binding, r.isHTTPS()})
	}
	return err
}

// resumeSession returns the identity of the request's session. Both results are nil if there is no
// usable session, so that other methods can be tried.
func (r *request) resumeSession() (*identity, error) {
	if err := r.loadSession(r.SessionRemember); err != nil || r.session.ID == "" {
		return nil, err
	}

	s := &r.session
	timeouts := r.sessions.cookie.timeouts
	lacksCookie := s.restored && (s.OverflowUntil != 0 || !r.hasOneCookie(s.tokens))
	rememberIsDue := s.restored && s.NeedsRenewal(r.sessions.remember.timeouts, r.now)
	changed := lacksCookie || rememberIsDue || s.NeedsTouch(timeouts, r.now) || s.NeedsRenewal(timeouts, r.now)
	id, err := r.sessionIdentity()
	if err == nil && (r.sendsAnotherToken(id) || r.sendsAnotherName()) {
		r.ignoredSession = true
		r.session = session{}
		return nil, nil
	}
	if err == nil && r.needsRefresh(id) {
		id, err = r.refreshSession(id)
		changed = true
	}
	if err == nil {
		err = r.checkTimes(id)
	}

	if isOutage(err) {
		return nil, err
	}
	if err != nil {
		r.log.Debug("session is no longer valid", "error", err)
		if errors.Is(err, errDropped) {
			r.unusable = err
		}
		if r.UnauthorizedDestroySession {
			r.discardSession()
		}
		r.session = session{}
		return nil, nil
	}

	r.method = bySession
	s.Subject = cmp.Or(s.Subject, id.subject)
	if !lacksCookie {
		r.x.MarkVerified(s.cookie)
	}
	if !changed {
		return id, nil
	}
	s.keepLabel(id)
	s.Rolled = r.now
	s.Touched = r.now
	extendErr := r.extendStoredSession()
	writeErr := r.writeSession(id, anyRecord)
	return id, errors.Join(extendErr, writeErr)
}

// sendsAnotherToken reports whether a bearer token started the session, and the request has a different one.
// After any other kind of login, the Authorization header may belong to the application.
func (r *request) sendsAnotherToken(id *identity) bool {
	if id.Method&byAccessToken == 0 || !r.AuthMethods.has(byAccessToken) {
		return false
	}
	token := r.bearerToken()
	return token != "" && token != id.Access
}

// sendsAnotherName is sendsAnotherToken for Basic authentication.
func (r *request) sendsAnotherName() bool {
	if r.session.Basic == "" {
		return false
	}
	name := r.basicName()
	return name != "" && name != r.session.Basic
}

// basicName returns a short digest of the name in the request's Basic authentication, or "".
func (r *request) basicName() string {
	pair := r.findSecretPair(byPassword|byClientCredentials, []string{"header"}, "", "")
	if pair.name == "" {
		return ""
	}
	sum := sha256.Sum256([]byte(pair.name))
	return hex.EncodeToString(sum[:8])
}

func (r *request) sessionIdentity() (*identity, error) {
	s := &r.session
	id, err := r.cachedIdentity(s.ID, s.tokens, func() (*identity, error) {
		t, err := r.decryptTokens(s)
		if err != nil {
			return nil, err
		}
		if t.Method&byAccessToken != 0 {
			return r.verifyAccessToken(t.Access, methodSet(t.Method))
		}
		if err := t.Excerpt.check(&r.needs); err != nil {
			return nil, err
		}

		id, err := r.identityFromTokens(t, r.needsReverify(t.Method))
		if err == nil && t.Excerpt != nil {
			id.label = s.Label // its claim may have been dropped
		}
		return id, err
	})
	if err == nil {
		err = r.checkNamedClaims(id)
	}
	if err != nil {
		return nil, err
	}
	return id, nil
}

// needsReverify reports whether the signatures of a session's tokens must be verified again.
func (c *config) needsReverify(origin authMethod) bool {
	keyHeader := cmp.Or(c.UpstreamAccessTokenJWKHeader, c.UpstreamIDTokenJWKHeader, c.DownstreamAccessTokenJWKHeader, c.DownstreamIDTokenJWKHeader)
	return (c.Reverify || keyHeader != "") && !c.IgnoreSignature.has(bySession|origin)
}

// loadSession sets r.session from the cookies, if they hold a live session. remember lets the remember cookie count.
func (r *request) loadSession(remember bool) error {
	if !r.findSession(remember) {
		return nil
	}

	err := r.loadStoredTokens()
	if r.session.tokens != "" {
		return err
	}

	// Keep the cookies if the tokens are on another node that could not share them yet.
	elsewhere := r.session.LocalTokens != ""
	switch {
	case elsewhere:
		r.unusable = operatorError{errNotShared}
	case r.session.OverflowUntil != 0:
		r.unusable = errNoRecord
	}
	r.session = session{}
	if err == nil && !elsewhere {
		r.deleteSessionCookies()
	}
	return err
}

// findSession is loadSession without the stored tokens. It reports whether there is a session.
func (r *request) findSession(remember bool) bool {
	if r.readSession(&r.sessions.cookie) {
		return true
	}
	if !remember || !r.readSession(&r.sessions.remember) {
		return false
	}
	r.session.Created = r.now
	r.session.restored = true
	return true
}

func (r *request) cookiePurpose(c *cookie) string {
	return r.x.Text.Concat("session ", c.names[0], websession.Binding(r.x, r.SessionBind))
}

// readSession sets r.session from the cookie that holds this login's latest live session. A browser can have several,
// because it sends none with a cross-site callback.
func (r *request) readSession(c *cookie) bool {
	var latest session
	for name, value := range r.sessionCookies() {
		isLive := value != "" && c.mayHaveName(name) && r.openSession(c, r.joinChunks(c, value))
		if isLive && r.session.LoggedIn >= latest.LoggedIn {
			latest = r.session
		}
		r.session = session{}
	}
	r.session = latest
	return latest.ID != "" && r.useClient(latest.Client)
}

func (r *request) openSession(c *cookie, value string) bool {
	s := &r.session
	s.cookie = value
	value, s.tokens, _ = strings.Cut(value, ".")
	err := json.Unmarshal(r.decryptValue(value, r.cookiePurpose(c)), s)
	if err != nil || s.Expired(c.timeouts, r.now) || r.records.logouts.has(r.x, sessionKey(s.ID)) {
		*s = session{}
		return false
	}
	if found := r.useClient(s.Client); !found {
		*s = session{}
		return false
	}
	return s.ID != ""
}

// sessionTTL returns how many seconds any cookie of the session can stay valid without a request.
func (r *request) sessionTTL() int64 {
	remaining := func(c *cookie, created int64) int64 {
		s := websession.Session{Created: created, Rolled: r.now, Touched: r.now}
		if n, ends := s.Remaining(c.timeouts, r.now); ends {
			return max(n, 1)
		}
		return maxSessionTTL
	}
	ttl := remaining(&r.sessions.cookie, r.session.Created)
	if r.SessionRemember || r.session.restored {
		return max(ttl, remaining(&r.sessions.remember, r.session.LoggedIn))
	}
	return ttl
}

func (r *request) deleteSessionCookies() {
	r.written = nil
	r.deleteCookie(&r.sessions.cookie)
	if r.SessionRemember || r.session.restored {
		r.deleteCookie(&r.sessions.remember)
	}
}

// discardSession deletes the cookies and stored tokens of a session that was refused.
func (r *request) discardSession() {
	if r.session.ID == "" {
		return
	}
	r.deleteSessionCookies()
	if err := r.deleteStoredSession(); err != nil {
		r.logError(err)
	}
}
