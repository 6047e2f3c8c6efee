package proxycache

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// ownHeaders are the response headers that a request has before its lookup. The plugins that set them also
// run for a hit, so they belong to that request and not to the stored response.
type ownHeaders []pdk.Field

// describesEntry reports whether a header is always stored, even if a plugin set it. Such headers are needed to
// read the body or to purge by tag.
func describesEntry(f pdk.Field) bool {
	return isOneOf(f.Name, "Content-Type", "Content-Encoding", "Cache-Tag", "Surrogate-Key")
}

// unstored returns the headers in o that must not be stored in an entry.
func (o ownHeaders) unstored() ownHeaders { return slices.DeleteFunc(slices.Clone(o), describesEntry) }

// others returns a copy of the response's headers without those in o. If the upstream sent the same field, its copy is kept.
func (o ownHeaders) others(x *pdk.Exchange) []pdk.Field {
	fields := slices.Clone(x.Response.Header.Fields())
	for _, f := range o {
		i := indexOfField(fields, f)
		if i < 0 {
			continue
		}
		fields = slices.Delete(fields, i, i+1)
		// A header that may occur only once, such as Location, has displaced the upstream's.
		sent := x.UpstreamHeader()
		isSnapshot := sent != &x.Response.Header
		if isSnapshot && sent.Has(f.Name) && !hasHeader(fields, f.Name) {
			fields = append(fields, pdk.Field{Name: f.Name, Value: sent.Get(f.Name)})
		}
	}
	return fields
}

// overwrittenIn returns the names of the headers in o that have a different value in h, because a plugin changed them
// after the lookup. A hit skips that plugin, so the cached entry must overwrite these headers instead.
func (o ownHeaders) overwrittenIn(h *pdk.Header) (names []pdk.Field) {
	for _, f := range o {
		if h.Has(f.Name) && indexOfField(h.Fields(), f) < 0 && !isOneOf(f.Name, unstoredHeaders...) {
			names = append(names, pdk.Field{Name: strings.Clone(f.Name)})
		}
	}
	return names
}

// restore sets h to o, followed by more.
func (o ownHeaders) restore(h *pdk.Header, more []pdk.Field) {
	h.Reset()
	addMissing(h, o)
	addMissing(h, more)
}

// addMissing adds fields to h, except those that h already had with the same value.
func addMissing(h *pdk.Header, fields []pdk.Field) {
	had := h.Fields()
	for _, f := range fields {
		if indexOfField(had, f) < 0 {
			h.Add(f.Name, f.Value)
		}
	}
}

func indexOfField(fields []pdk.Field, want pdk.Field) int {
	return slices.IndexFunc(fields, func(f pdk.Field) bool { return f.Value == want.Value && pdk.EqualFold(f.Name, want.Name) })
}
