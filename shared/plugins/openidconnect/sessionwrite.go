package openidconnect

import (
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/secrets/websession"
)

// lastResort says where tokens may go that do not fit in the cookies.
type lastResort uint8

const (
	noRecord lastResort = iota
	// sharedRecord is a record that the control plane takes. It is for tokens that can stay in larger cookies otherwise.
	sharedRecord
	// anyRecord is a record that stays on this node if it must.
	anyRecord
)

var errNoRoom = errors.New("even cookies without tokens do not fit")

// writeSession sets the session's cookies. id is the identity of its tokens.
func (r *request) writeSession(id *identity, last lastResort) error {
	r.written = nil
	if r.sessions.redis != nil {
		return r.writeSessionCookies("")
	}

	err := r.fitSession(id, websession.MaxIssuedBytes, last)
	canShrink := err == nil && last != noRecord && r.session.OverflowUntil == 0
	if canShrink {
		r.keepForRefit(id)
	}
	return err
}

// fitSession sets cookies with the first of these that fits in room bytes:
//  1. the tokens as they are;
//  2. what the configs that share the session use, and the ID token for a logout's hint;
//  3. only what they use;
//  4. no tokens, which then go to a record. With noRecord, the result is errNoSession instead.
func (r *request) fitSession(id *identity, room int, last lastResort) error {
	if r.session.OverflowUntil == 0 {
		fits, err := r.fitInCookies(id, room)
		if fits || err != nil {
			return err
		}
	}

	switch last {
	case noRecord:
		return errNoSession
	case sharedRecord:
		if err := r.writeSessionCookies(""); err != nil {
			return err
		}
		if r.issuedBytes() > room+headerMargin { // any proxy in front must have larger buffers
			return errNoRoom
		}
	case anyRecord:
	}

	if err := r.saveOverflow(last); err != nil {
		return err
	}
	return r.writeSessionCookies("")
}

// fitInCookies tries the first three steps of fitSession, and changes nothing if none fits.
func (r *request) fitInCookies(id *identity, room int) (fits bool, err error) {
	fits, err = r.tryCookies(r.session.tokens, room)
	if fits || err != nil {
		return fits, err
	}

	for _, n := range r.reductions(id) {
		reduced, err := r.reduce(id, n)
		if err != nil {
			continue
		}
		tokens, err := r.encryptTokens(reduced, r.session.ID)
		if err != nil {
			return false, err
		}
		fits, err = r.tryCookies(tokens, room)
		if fits || err != nil {
			return fits, err
		}
	}
	return false, nil
}

// reductions returns what a session may be reduced to, with the largest choice first.
func (r *request) reductions(id *identity) []needs {
	// A login that began at an unknown config keeps everything, or that config might start one login after another.
	// It is on a data plane of 0.12.0, or has not reached this node.
	fromUnknownConfig := r.login != nil && !r.groups[r.client].has(r.login.Needs)
	namesOtherClaims := r.login != nil && r.login.Claims != "" && r.login.Claims != r.keptClaimsDigest()
	if id.Method != byCode || fromUnknownConfig || namesOtherClaims {
		return nil
	}

	used := *r.sharedNeeds()
	used.add(&r.needs) // in case this config was removed during the request
	used.add(needsOfClaims(r.keptClaims()))
	if !used.logoutHint {
		return []needs{used}
	}
	withHint := used
	withHint.parts |= idTokenPart
	return []needs{withHint, used}
}

// tryCookies makes tokens the session's and sets its cookies, if they fit.
func (r *request) tryCookies(tokens string, room int) (fits bool, err error) {
	before := slices.Clone(r.cookies)
	if err := r.writeSessionCookies(tokens); err != nil {
		return false, err
	}
	if !r.cookiesFit(room) {
		r.cookies = before
		return false, nil
	}
	r.session.tokens = tokens
	return true, nil
}

// writeSessionCookies sets the session cookie and the remember cookie. tokens is "" if they are stored elsewhere.
func (r *request) writeSessionCookies(tokens string) error {
	write := func(c *cookie, s session, lifetime string) error {
		if strings.HasPrefix(tokens, format2) {
			s.Subject = "" // the tokens have it, and room is short
		}
		value, err := r.encryptJSON(s, r.cookiePurpose(c))
		if err != nil {
			return err
		}
		if tokens != "" {
			value += "." + tokens
		}
		r.writeCookie(c, value, lifetime)
		return nil
	}

	if r.hasOneCookie(tokens) {
		r.deleteSupersededCookie()
	} else if err := write(&r.sessions.cookie, r.session, ""); err != nil || !r.SessionRemember {
		return err
	}
	remembered := r.session
	remembered.Created = remembered.LoggedIn
	return write(&r.sessions.remember, remembered, websession.Persistent(r.now, r.sessionTTL()))
}

// hasOneCookie reports whether the remember cookie alone holds a session with these tokens, which halves its size.
func (r *request) hasOneCookie(tokens string) bool {
	return r.SessionRemember && strings.HasPrefix(tokens, format2) && !r.sharedNeeds().sessionCookie
}

// deleteSupersededCookie deletes a session cookie that would take precedence over the remember cookie.
func (r *request) deleteSupersededCookie() {
	c := &r.sessions.cookie
	r.deleteCookie(c)

	mayBeUnsent := r.login != nil && (r.ResponseMode == "form_post" || r.SessionCookieSameSite == "Strict")
	if mayBeUnsent {
		r.setCookie(r.nameToWrite(c), r.cookieAttributes(c).String()+websession.Expired)
	}
}

// issuedBytes returns the size of the response's Set-Cookie values.
func (r *request) issuedBytes() (n int) {
	for _, line := range r.cookies {
		n += len(line)
	}
	return n
}

// cookiesFit reports whether the new cookies fit in room bytes, and in later requests beside the browser's others.
func (r *request) cookiesFit(room int) bool {
	issued := r.issuedBytes()
	if issued > room {
		return false
	}

	isBrowser := r.method&(byCode|bySession) != 0 || r.session.cookie != ""
	return !isBrowser || (issued+r.otherLoginBytes() <= maxHostBytes && issued+r.remainingCookieBytes() <= maxRequestBytes)
}

// remainingCookieBytes returns the size of the request's cookies that the response does not replace.
func (r *request) remainingCookieBytes() (n int) {
	for name, value := range r.requestCookies() {
		prefix := name + "="
		if !slices.ContainsFunc(r.cookies, func(line string) bool { return strings.HasPrefix(line, prefix) }) {
			n += len(prefix) + len(value) + len("; ")
		}
	}
	return n
}
