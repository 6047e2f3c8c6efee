package balancer

import (
	"cmp"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A sticky-session cookie's value is an address's hash plus an HMAC, so clients cannot forge one.
const (
	cookieHashBytes = 8
	cookieMACBytes  = 16
)

// stickyCookies maps each address's cookie value to the address.
func (u *Upstream) stickyCookies(list []*address) map[string]*address {
	out := make(map[string]*address, len(list))
	for _, a := range list {
		out[u.cookieValue(a.hash)] = a
	}
	return out
}

func (u *Upstream) cookieValue(addressHash uint64) string {
	key := []byte(u.Entity.StickySessionsKey)
	if secret := u.group.b.cookies.Load(); len(key) == 0 && secret != nil {
		key = []byte(*secret)
	}

	mac := hmac.New(sha256.New, key)
	_, _ = mac.Write([]byte(u.Entity.ID))
	id := binary.BigEndian.AppendUint64(nil, addressHash)
	_, _ = mac.Write(id)
	return base64.RawURLEncoding.EncodeToString(append(id, mac.Sum(nil)[:cookieMACBytes]...))
}

// isForeignSession reports whether a cookie's value is a session that this upstream has not signed.
func (u *Upstream) isForeignSession(value string) bool {
	raw, err := base64.RawURLEncoding.DecodeString(value)
	if err != nil || len(raw) != cookieHashBytes+cookieMACBytes {
		return false
	}
	return !hmac.Equal([]byte(value), []byte(u.cookieValue(binary.BigEndian.Uint64(raw))))
}

// HasSession reports whether a request has a sticky-session cookie for a usable address.
func (u *Upstream) HasSession(h *pdk.Header) bool {
	return u.algorithm == stickySessions && u.sessionAddress(u.table(), h) != nil
}

// sessionAddress tries every cookie of a name, because other upstreams may use it on other paths. The configured name
// comes first, because an older node knows no other.
func (u *Upstream) sessionAddress(l *pickTable, h *pdk.Header) *address {
	isUsable := func(value string) bool { return l.cookies[value] != nil }
	value := findCookie(h, u.Entity.StickySessionsCookie, isUsable)
	if value == "" {
		value = findCookie(h, u.suffixedCookie, isUsable)
	}
	return l.cookies[value]
}

// newCookieName returns the name for a new session: the configured one, unless that would overwrite the client's
// session with another upstream.
func (u *Upstream) newCookieName(h *pdk.Header) string {
	name := u.Entity.StickySessionsCookie
	if findCookie(h, name, u.isForeignSession) != "" && u.group.b.cookieUsers.isShared(u.Entity) {
		return u.suffixedCookie
	}
	return name
}

// stickyAddress returns the address that the request's cookie names, or nil if it is not usable.
func (u *Upstream) stickyAddress(l *pickTable, x *pdk.Exchange, skip *Skip) *address {
	a := u.sessionAddress(l, &x.Request.Header)
	if a == nil || (skip.n > 0 && skip.has(a.state)) {
		return nil
	}
	x.HashCookieLine = "" // discard the cookie of an earlier attempt
	return a
}

// setStickyCookie issues the cookie for an address.
func (u *Upstream) setStickyCookie(l *pickTable, x *pdk.Exchange, a *address) {
	value := ""
	for v, b := range l.cookies {
		if a == b {
			value = v
		}
	}

	attributes := cmp.Or(u.Entity.StickySessionsCookieAttributes, "SameSite=Lax")
	line := u.newCookieName(&x.Request.Header) + "=" + value + "; Path=" + stickyCookieOf(u.Entity).path + "; HttpOnly"
	if attributes != "HttpOnly" { // "HttpOnly" alone means no further attributes
		line += "; " + attributes
	}
	if x.Request.ForwardedProto == "https" && !strings.HasSuffix(line, "; Secure") {
		line += "; Secure"
	}
	x.HashCookieLine = line
}
