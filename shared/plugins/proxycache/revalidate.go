package proxycache

import (
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// revalidation is the state of a request that found a stored response that is not fresh enough to be served.
// It implements pdk.Cache.
type revalidation struct {
	p     *plugin
	w     *requestState
	stale *entry
	// held is the size in bytes of what was loaded from Redis, which is charged to the exchange.
	held int64
	// staleIfError is the request's directive, in seconds, or unset.
	staleIfError int64
	// background is set if the stale response may be served while it is refreshed.
	background bool
	// conditional is set while the request has the stored validators in place of clientConditions.
	conditional      bool
	clientConditions []pdk.Field
}

// newRevalidation keeps stale, one of variants, for the upstream call. It returns nil if there is no
// such response or no memory for it.
func (p *plugin) newRevalidation(x *pdk.Exchange, variants, stale *entry, d *directives) *revalidation {
	if !p.CacheControl || stale == nil {
		return nil
	}
	var held int64
	for v := variants; v != nil && p.Strategy == strategyRedis; v = v.next { // variants loaded from Redis share one buffer
		held += v.ownSize
	}
	if !x.TryReserve(held) {
		return nil
	}
	return &revalidation{p: p, stale: stale, held: held, staleIfError: d.staleIfError}
}

func isGet(x *pdk.Exchange) bool { return x.Request.Method == "GET" && x.Upstream.Method == "GET" }

// Prepare implements pdk.Cache. It sends the stored validators (RFC 9111, section 4.3.1), unless plugins
// change the response before it is stored: the headers of a 304 would bypass them.
func (r *revalidation) Prepare(x *pdk.Exchange, verbatim bool) (background bool) {
	if !verbatim || !isGet(x) {
		return false
	}

	r.conditional = r.stale.hasValidator()
	if r.conditional {
		h := &x.Request.Header
		for _, f := range h.Fields() {
			if isCondition(&f) {
				r.clientConditions = append(r.clientConditions, f)
			}
		}

		h.DelFunc(isCondition)
		if tag := r.stale.get("ETag"); tag != "" {
			h.Add("If-None-Match", tag)
		}
		if date := r.stale.get("Last-Modified"); date != "" {
			h.Add("If-Modified-Since", date)
		}
	}

	return r.background
}

// restoreConditions undoes the changes of Prepare.
func (r *revalidation) restoreConditions(x *pdk.Exchange) {
	if r.conditional {
		x.Request.Header.DelFunc(isCondition)
		for _, f := range r.clientConditions {
			x.Request.Header.Add(f.Name, f.Value)
		}
	}
}

// Detach implements pdk.Cache.
func (r *revalidation) Detach(x, refresh *pdk.Exchange) (finish func()) {
	p := r.p
	w := r.w
	r.restoreConditions(x)
	r.clientConditions = nil
	w.keyText = strings.Clone(w.keyText)
	w.lookup.shared.workspace = refresh.Workspace
	w.credentials = nil
	*x.Slot(p.slot) = nil
	*refresh.Slot(p.slot) = w
	x.Cache = nil
	refresh.Cache = r
	refresh.Request.Header.DelFunc(func(f *pdk.Field) bool { // the cache needs the whole response
		return isOneOf(f.Name, "Range", "If-Range", "If-Match", "If-Unmodified-Since") || (isCondition(f) && !r.conditional)
	})

	late := slices.DeleteFunc(w.own.others(x), func(f pdk.Field) bool { return hasHeader(r.stale.header, f.Name) })
	w.own.restore(&x.Response.Header, late) // as on any hit, the headers of later plugins come from the entry
	for i, f := range w.own {
		w.own[i] = pdk.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)}
	}

	x.Release(r.held)
	_ = refresh.Retain(int(r.held))       // a failure ends the refresh
	_ = p.serveCachedResponse(x, r.stale) // the host handles an exhausted budget

	return func() {
		defer p.log(refresh)
		if *refresh.Slot(p.slot) == nil || w.recorder == nil || refresh.Overloaded() != nil {
			return
		}
		var err error
		for buffer := make([]byte, 8<<10); err == nil && !w.recorder.ended && !w.recorder.dropped; {
			_, err = w.recorder.Read(buffer)
		}
		p.storeIfComplete(refresh, w)
	}
}

// Substitute implements pdk.Cache. It serves the stored response after a 304, and after an error that
// stale-if-error covers (RFC 5861, section 4).
func (r *revalidation) Substitute(x *pdk.Exchange) (respond func()) {
	p := r.p
	w := r.w
	e := r.stale
	r.restoreConditions(x)

	switch status := x.Response.Status; {
	case status == 304 && r.conditional:
		return r.freshen(x)
	case status == 500 || (status >= 502 && status <= 504):
		window := max(e.staleIfError, duration(r.staleIfError))
		if p.wasInvalidated(w) || !e.isWithin(window, later(x.Start, x.UpstreamFirst)) {
			return nil
		}
		return func() {
			x.Release(r.held)
			w.own.restore(&x.Response.Header, nil)
			p.log(x) // the request is now a hit, which has no state
			_ = p.serveCachedResponse(x, e)
		}
	case status < 500 && status != 206 && status != 304 && x.Source == pdk.SourceUpstream:
		w.superseded = x.Start.Sub(e.stored) > e.ttl
	}

	return nil
}

// bodyHeaders describe the stored bytes, so a 304 does not update them.
var bodyHeaders = []string{"Content-Length", "Content-Encoding", "Content-Range", "Content-MD5", "Content-Digest", "ETag"}

// freshen updates the stored response with the headers of a 304 (RFC 9111, section 4.3.4). The header
// filter decides whether the result is stored.
func (r *revalidation) freshen(x *pdk.Exchange) (respond func()) {
	updates := r.w.own.others(x)
	kept := slices.DeleteFunc(slices.Clone(r.w.own), func(f pdk.Field) bool { return indexOfField(x.Response.Header.Fields(), f) < 0 })
	var merged pdk.Header
	for _, f := range r.stale.header {
		if isOneOf(f.Name, bodyHeaders...) || (!hasHeader(updates, f.Name) && !pdk.EqualFold(f.Name, "Date")) {
			merged.Add(f.Name, f.Value)
		}
	}

	for _, f := range updates {
		if !isOneOf(f.Name, bodyHeaders...) {
			merged.Add(strings.Clone(f.Name), strings.Clone(f.Value))
		}
	}

	return func() {
		w := r.w
		kept.restore(&x.Response.Header, merged.Fields())
		_ = x.ExitBody(r.stale.status, "", r.stale.body)
		x.Source = pdk.SourceUpstream
		w.entry = r.p.newEntry(x, w, merged.Fields())
		w.freshened = true
		w.superseded = true
		w.entry.body = r.stale.body
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// isWithin reports whether e may be served at now, given a window after its lifetime. A window that is
// not positive allows nothing.
func (e *entry) isWithin(window time.Duration, now time.Time) bool {
	return window > 0 && !e.mustRevalidate && now.Sub(e.stored) <= e.ttl+window
}

func (e *entry) get(name string) string {
	if i := slices.IndexFunc(e.header, func(f pdk.Field) bool { return pdk.EqualFold(f.Name, name) }); i >= 0 {
		return e.header[i].Value
	}
	return ""
}

// hasValidator reports whether e can be revalidated. Servers evaluate conditions only for a 2xx response.
func (e *entry) hasValidator() bool {
	return e.status < http.StatusMultipleChoices && (e.get("ETag") != "" || e.get("Last-Modified") != "")
}

func hasHeader(fields []pdk.Field, name string) bool {
	return slices.ContainsFunc(fields, func(f pdk.Field) bool { return pdk.EqualFold(f.Name, name) })
}

func isOneOf(name string, names ...string) bool {
	return slices.ContainsFunc(names, func(n string) bool { return pdk.EqualFold(n, name) })
}
