package proxycache

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// checkStorable reports whether a captured response may be stored, and sets its lifetime and address. It uses the
// headers as modified by earlier plugins, so that a transformer can set Cache-Control.
func (p *plugin) checkStorable(x *pdk.Exchange, w *requestState) bool {
	r := &x.Response
	e := w.entry
	d := parseDirectives(&r.Header)
	switch {
	case x.Source != pdk.SourceUpstream:
		return notStored(x, "a plugin replaced the response")
	case x.CallerUnknown():
		return notStored(x, "a later plugin forbade sharing the response")
	case r.Private:
		return notStored(x, "the request may rely on its connection's NTLM or Negotiate login")
	case !slices.Contains(p.ResponseCode, r.Status):
		return notStored(x, "the status is not in response_code")
	case !p.isCacheableContentType(&r.Header):
		return notStored(x, "the Content-Type, with its parameters such as charset, is not in content_type")
	case d.private || d.noStore:
		return notStored(x, "the response's Cache-Control has private or no-store; replace it with response-transformer to cache the response")
	}

	if !e.recordVary(w.own, &x.Request.Header) {
		return notStored(x, reasonVary)
	}
	if !e.recordVary(e.header, &x.Request.Header) {
		return notStored(x, reasonVary)
	}

	now := later(x.Start, x.UpstreamFirst)
	e.stored = now
	e.ttl = time.Duration(p.CacheTTL) * time.Second
	if p.CacheControl {
		storable := p.applyCacheControl(x, e, &d, now)
		if !storable {
			return false
		}
	}
	if !d.isPublic() && w.startsSession(x) {
		w.watchForCopy(x, true)
		return notStored(x, "the response sets a cookie that the request lacks; mark it public, or remove Set-Cookie with response-transformer")
	}

	keep := e.ttl + max(e.staleWhileRevalidate, e.staleIfError)
	if p.CacheControl && e.hasValidator() {
		keep = max(keep, e.ttl+duration(p.CacheTTL))
	}
	if p.StorageTTL > 0 {
		keep = time.Duration(p.StorageTTL) * time.Second
	}
	e.expires = now.Add(keep)
	e.codings = payload.Codings(e.header)

	// As a variant at the shared address, each visitor's copy would displace shared entries.
	forTheseCookies := e.variesByCookie() && w.lookup.isPersonal() && x.Request.Header.Has("Cookie")
	e.public = d.isPublic() && !forTheseCookies
	switch {
	case e.public:
		e.id = w.lookup.shared.id
		e.separate = w.lookup.shared.separate
		e.personal = false
	case w.lookup.visitor:
		w.watchForCopy(x, false)
	}
	return true
}

// startsSession reports whether the upstream gives a new cookie to a client that the gateway has not identified. The body may
// belong to that cookie, as a CSRF token does. The client's other cookies do not set it apart: many send consent=yes.
func (w *requestState) startsSession(x *pdk.Exchange) bool {
	return w.newCookie && !isIdentified(x) && x.Response.Header.Has("Set-Cookie")
}

// setsNewCookie reports whether a response's headers set a cookie that is not part of the request's address.
func (w *requestState) setsNewCookie(x *pdk.Exchange, header []pdk.Field) bool {
	for _, f := range header {
		if !pdk.EqualFold(f.Name, "Set-Cookie") || f.Value == x.HashCookieLine { // that one is the load balancer's
			continue
		}
		cookie, _, _ := strings.Cut(f.Value, ";")
		renewed := w.lookup.isPersonal() && hasCookie(w.credentials, strings.TrimSpace(cookie))
		if !renewed {
			return true
		}
	}
	return false
}

// hasCookie reports whether a request's headers have a name=value pair. Another value may be a placeholder that many send.
func hasCookie(header []pdk.Field, cookie string) bool {
	for _, f := range header {
		if !pdk.EqualFold(f.Name, "Cookie") {
			continue
		}
		for pair := range strings.SplitSeq(f.Value, ";") {
			if strings.TrimSpace(pair) == cookie {
				return true
			}
		}
	}
	return false
}

const reasonVary = "the response's Vary header does not allow it"

// notStored notes why a response is not stored, and returns false.
func notStored(x *pdk.Exchange, reason string) bool {
	x.Note("bypass: ", reason)
	return false
}

func (p *plugin) isCacheableContentType(h *pdk.Header) bool {
	if h.Count("Content-Type") != 1 {
		return false
	}
	m, ok := parseMediaType(h.Get("Content-Type"))
	return ok && slices.ContainsFunc(p.types, func(want mediaType) bool { return want.matches(&m) })
}

// applyCacheControl applies the RFC 9111 rules for shared caches to e, and reports whether it may be
// stored.
func (p *plugin) applyCacheControl(x *pdk.Exchange, e *entry, d *directives, now time.Time) bool {
	h := &x.Response.Header
	lifetime := d.lifetime(h, now)
	switch {
	case lifetime == unset && !d.noCache:
		return notStored(x, "cache_control is on, and the response has no max-age, s-maxage or Expires")
	case d.mustUnderstand && http.StatusText(e.status) == "":
		return notStored(x, "the response has must-understand and an unknown status")
	}

	e.ttl = duration(lifetime)
	if d.noCache {
		e.ttl = 0
	}
	e.mustRevalidate = d.mustRevalidate || d.proxyRevalidate || d.noCache || d.sharedMaxAge != unset
	if !e.mustRevalidate {
		e.staleWhileRevalidate = duration(d.staleWhileRevalidate)
		e.staleIfError = duration(d.staleIfError)
	}

	authorized := x.Request.Header.Has("Authorization")
	if authorized && !d.public && !d.mustRevalidate && d.sharedMaxAge == unset {
		return notStored(x, "the request has Authorization, and the response is not public")
	}
	if e.ttl == 0 {
		// Upstreams often mark a personal response only with no-cache or max-age=0, and two users' responses
		// can have the same validator.
		hasCredentials := authorized || x.Request.Header.Has("Cookie") || h.Has("Set-Cookie")
		personal := hasCredentials && !d.isPublic()
		canRevalidate := isGet(x) && e.hasValidator() && e.get("ETag") != ""
		reusable := canRevalidate || e.staleWhileRevalidate+e.staleIfError > 0
		if personal || !reusable {
			return notStored(x, "the response is never fresh, and is personal or has no ETag")
		}
	}

	var delay time.Duration
	if !x.UpstreamSent.IsZero() {
		delay = now.Sub(x.UpstreamSent)
	}
	e.stored = now.Add(-duration(initialAge(h, now, delay)))
	if !e.recordVary(h.Fields(), &x.Request.Header) {
		return notStored(x, reasonVary)
	}
	return true
}

// unstoredHeaders are specific to one connection, request or client, and are never cached.
var unstoredHeaders = []string{
	"Connection", "Keep-Alive", "Proxy-Authenticate", "Proxy-Authorization", "Proxy-Authentication-Info", "Proxy-Connection", "TE", "Trailer", "Trailers",
	"Transfer-Encoding", "Upgrade", "Content-Length", "Date", "Via", "Age", "X-Cache-Status", "X-Cache-Key",
	"X-Kong-Upstream-Latency", "X-Kong-Proxy-Latency", "X-Kong-Response-Latency", "X-Kong-Request-Id", "X-Kong-Upstream-Status",
	"Set-Cookie", "Set-Cookie2", "Authentication-Info", "Kong-Route-Id", "Kong-Route-Name", "Kong-Service-Id", "Kong-Service-Name",
}

// newEntry returns an entry without a body for the exchange's response, with the given headers.
func (p *plugin) newEntry(x *pdk.Exchange, w *requestState, header []pdk.Field) *entry {
	h := &x.Response.Header
	e := &entry{cacheAddress: w.lookup.own(), labels: p.labelsOf(x), url: w.url, status: x.Response.Status, header: storedHeader(header)}
	e.workspace = strings.Clone(x.Workspace)
	e.overwritten = w.own.overwrittenIn(h)
	if p.CacheControl { // caches downstream compute the age from the original date
		date := strings.Clone(h.Get("Date"))
		if date == "" {
			date = later(x.Start, x.UpstreamFirst).UTC().Format(http.TimeFormat)
		}
		e.header = append(e.header, pdk.Field{Name: "Date", Value: date})
	}
	return e
}

// storedHeader returns a copy of the headers that are cached.
func storedHeader(fields []pdk.Field) []pdk.Field {
	out := make([]pdk.Field, 0, len(fields))
	for _, f := range fields {
		if !isOneOf(f.Name, unstoredHeaders...) {
			out = append(out, pdk.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)})
		}
	}
	return out
}
