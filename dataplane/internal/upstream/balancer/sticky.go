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

// stickyCookies maps each address's sticky-session cookie value to the address. The value is the
// address's hash plus an HMAC, so clients cannot forge one.
func (u *Upstream) stickyCookies(list []*address) map[string]*address {
	key := []byte(u.Entity.StickySessionsKey)
	if secret := u.group.b.cookies.Load(); len(key) == 0 && secret != nil {
		key = []byte(*secret)
	}
	out := make(map[string]*address, len(list))
	for _, a := range list {
		mac := hmac.New(sha256.New, key)
		_, _ = mac.Write([]byte(u.Entity.ID))
		id := binary.BigEndian.AppendUint64(nil, a.hash)
		_, _ = mac.Write(id)
		out[base64.RawURLEncoding.EncodeToString(append(id, mac.Sum(nil)[:16]...))] = a
	}
	return out
}

// HasSession reports whether a request has a sticky-session cookie for a usable address.
func (u *Upstream) HasSession(h *pdk.Header) bool {
	return u.algorithm == stickySessions && u.sessionAddress(u.table(), h) != nil
}

// sessionAddress tries every cookie of the name, because other upstreams may use it on other paths.
func (u *Upstream) sessionAddress(l *pickTable, h *pdk.Header) *address {
	return l.cookies[findCookie(h, u.Entity.StickySessionsCookie, func(value string) bool { return l.cookies[value] != nil })]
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

	path := u.Entity.StickySessionsCookiePath
	if path == "" {
		path = "/"
	}

	attributes := cmp.Or(u.Entity.StickySessionsCookieAttributes, "SameSite=Lax")
	line := u.Entity.StickySessionsCookie + "=" + value + "; Path=" + path + "; HttpOnly"
	if attributes != "HttpOnly" { // "HttpOnly" alone means no further attributes
		line += "; " + attributes
	}
	if x.Request.ForwardedProto == "https" && !strings.HasSuffix(line, "; Secure") {
		line += "; Secure"
	}
	x.HashCookieLine = line
}
