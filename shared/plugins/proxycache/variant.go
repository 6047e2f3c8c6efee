package proxycache

import (
	"slices"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
)

// chainVariants links the other variants of a resource after e. It copies them, because readers may
// still hold the old chain.
func (e *entry) chainVariants(old *entry, limit int64) {
	if !e.isNegotiated() {
		return
	}

	tail := &e.next
	n := 1
	for v := old; v != nil && n < maxVariants; v = v.next {
		if !e.stored.Before(v.expires) || !v.isNegotiated() || v.sameVariant(e) || e.size+v.ownSize > limit {
			continue
		}

		kept := *v
		if v.overlaps(e) && v.expires.After(e.expires) { // a replaced response must not return when e expires
			kept.expires = e.expires
		}

		kept.next = nil
		kept.newer = nil
		kept.older = nil
		kept.link = nil
		*tail = &kept
		tail = &kept.next
		n++
		e.size += v.ownSize
	}
}

// firstUnexpired returns the newest variant that has not expired, or nil. e may be nil.
func (e *entry) firstUnexpired(now time.Time) *entry {
	for e != nil && !now.Before(e.expires) {
		e = e.next
	}
	return e
}

// isNegotiated reports whether the response has a Vary header or a content coding, and therefore
// matches only some requests for its resource.
func (e *entry) isNegotiated() bool { return len(e.vary)+len(e.codings) > 0 }

// variesByCookie reports whether the response's Vary lists Cookie.
func (e *entry) variesByCookie() bool { return hasHeader(e.vary, "Cookie") }

func (e *entry) sameVariant(other *entry) bool {
	return slices.Equal(e.codings, other.codings) &&
		slices.EqualFunc(e.vary, other.vary, func(a, b pdk.Field) bool { return pdk.EqualFold(a.Name, b.Name) && a.Value == b.Value })
}

// overlaps reports whether one request could match both variants.
func (e *entry) overlaps(other *entry) bool {
	return !slices.ContainsFunc(e.vary, func(f pdk.Field) bool { return hasHeader(other.vary, f.Name) && indexOfField(other.vary, f) < 0 })
}

// selectVariant returns the variant for a request's headers, or nil. e may be nil.
func (e *entry) selectVariant(h *pdk.Header, now time.Time) *entry {
	for v := e; v != nil; v = v.next {
		if v.matches(h) && now.Before(v.expires) {
			return v
		}
	}
	return nil
}

func (e *entry) matches(h *pdk.Header) bool {
	for i := range e.vary {
		if joinedHeader(h, e.vary[i].Name) != e.vary[i].Value {
			return false
		}
	}
	for _, coding := range e.codings { // upstreams often compress without sending Vary
		if accepted, _ := payload.AcceptsEncoding(joinedHeader(h, "Accept-Encoding"), coding); !accepted {
			return false
		}
	}
	return true
}

// recordVary records the request headers that the response's Vary lists. It returns false for "*".
func (e *entry) recordVary(response []pdk.Field, request *pdk.Header) bool {
	for _, f := range response {
		if !pdk.EqualFold(f.Name, "Vary") {
			continue
		}

		for name := range strings.SplitSeq(f.Value, ",") {
			name = strings.ToLower(strings.TrimSpace(name))
			switch name {
			case "*":
				return false
			case "", "x-forwarded-proto", "x-forwarded-host": // these headers are already part of address.id
			default:
				if !slices.ContainsFunc(e.vary, func(f pdk.Field) bool { return f.Name == name }) {
					e.vary = append(e.vary, pdk.Field{Name: strings.Clone(name), Value: strings.Clone(joinedHeader(request, name))})
				}
			}
		}
	}

	return true
}

// joinedHeader returns all values of a header, joined by commas.
func joinedHeader(h *pdk.Header, name string) string {
	if h.Count(name) < 2 {
		return h.Get(name)
	}
	return strings.Join(h.Values(nil, name), ", ")
}
