package headers

import (
	"cmp"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// AddForwarded removes hop-by-hop headers and sets X-Forwarded-*, X-Real-IP and Via on the
// upstream request. It runs after the access phase, so plugins see what the client sent. They can
// change the values only through x.Forwarded. It reports whether the request is an upgrade. rules may be nil.
func (w *Writer) AddForwarded(x *pdk.Exchange, rules *plan.Rules) (upgrade bool) {
	q := &x.Request
	h := &q.Header
	upgrade = removeHopByHopHeaders(x)
	removeRangeHeaders(x)
	if rules != nil {
		rules.Filters.AddRequestHeaders(x)
	}

	f := x.Forwarded()
	setOrDel(h, "X-Forwarded-For", f.For)
	setOrDel(h, "X-Forwarded-Proto", f.Proto)
	setOrDel(h, "X-Forwarded-Host", f.Host)
	setOrDel(h, "X-Forwarded-Port", f.Port)
	setOrDel(h, "X-Forwarded-Path", f.Path)
	setOrDel(h, "X-Forwarded-Prefix", message.EscapeValue(f.Prefix)) // the prefix is percent-decoded
	h.SetExact("X-Real-IP", formatIP(&x.Text, q.Client))
	via := w.via
	switch q.Proto {
	case 10:
		via = x.Text.Concat("1 ", w.o.Product) // as Kong writes it
	case 20:
		via = w.viaHTTP2
	case 30:
		via = x.Text.Concat("3 ", w.o.Product)
	}
	if old := h.Get("Via"); old != "" {
		via = x.Text.Concat(old, ", ", via)
	}
	h.SetExact("Via", via)
	if w.o.UpstreamID {
		h.SetExact("X-Kong-Request-Id", x.ID)
	}
	return upgrade
}

// CorrectForwarded replaces the client's forwarding headers in h, which a plugin sends to a server in place of the
// service, by what the service would get. It adds none.
func CorrectForwarded(x *pdk.Exchange, h *pdk.Header) {
	f := x.Forwarded()
	for _, own := range [...]pdk.Field{
		{Name: "X-Forwarded-For", Value: f.For},
		{Name: "X-Forwarded-Proto", Value: f.Proto},
		{Name: "X-Forwarded-Host", Value: f.Host},
		{Name: "X-Forwarded-Port", Value: f.Port},
		{Name: "X-Forwarded-Path", Value: f.Path},
		{Name: "X-Forwarded-Prefix", Value: message.EscapeValue(f.Prefix)},
		{Name: "X-Real-IP", Value: formatIP(&x.Text, x.Request.Client)},
	} {
		if h.Has(own.Name) && !h.IsEdited(own.Name) {
			setOrDel(h, own.Name, own.Value)
		}
	}
}

// formatIP returns the IP address without the port, or "" if a is invalid.
func formatIP(t *pdk.Arena, a netip.AddrPort) string {
	if !a.IsValid() {
		return ""
	}
	const maxIPLength = 46 // INET6_ADDRSTRLEN
	return t.Commit(a.Addr().Unmap().AppendTo(t.Reserve(maxIPLength)))
}

// setOrDel is for reserved names, whose other spellings Receive has removed.
func setOrDel(h *pdk.Header, name, value string) {
	if value != "" {
		h.SetExact(name, value)
	} else {
		h.DelExact(name)
	}
}

// removeHopByHopHeaders removes the request's hop-by-hop headers and reports whether the client
// requested an upgrade that the route passes on.
func removeHopByHopHeaders(x *pdk.Exchange) (upgrade bool) {
	h := &x.Request.Header
	upgrade = x.Request.OpensTunnel()

	fields := h.Fields()
	found := false
	for i := range fields {
		switch len(fields[i].Name) {
		case len("Connection"):
			found = found || pdk.EqualFold(fields[i].Name, "Connection") || pdk.EqualFold(fields[i].Name, "Keep-Alive")
		case len("Proxy-Connection"):
			found = found || pdk.EqualFold(fields[i].Name, "Proxy-Connection")
		case len("TE"), len("Proxy"), len("Upgrade"):
			found = true
		}
	}
	if !found {
		return upgrade
	}

	trailers := h.HasToken("TE", "trailers")
	h.DelFunc(func(f *pdk.Field) bool {
		switch len(f.Name) {
		case len("Connection"):
			return pdk.EqualFold(f.Name, "Connection") || pdk.EqualFold(f.Name, "Keep-Alive")
		case len("TE"):
			return pdk.EqualFold(f.Name, "TE")
		case len("Proxy"):
			return pdk.EqualFold(f.Name, "Proxy")
		case len("Upgrade"):
			return pdk.EqualFold(f.Name, "Upgrade") && !upgrade
		case len("Proxy-Connection"):
			return pdk.EqualFold(f.Name, "Proxy-Connection")
		}
		return false
	})

	if trailers {
		h.Set("TE", "trailers")
	}
	if upgrade && (x.Request.WebSocket || pdk.EqualFold(h.Get("Upgrade"), "websocket")) {
		h.Set("Upgrade", "websocket")
	}
	return upgrade
}

// removeRangeHeaders removes Range headers with byte ranges from the request if a plugin buffers the response.
// The plugin could not check a body that the client fetches in parts. Ranges in other units, such as
// "items", are kept.
func removeRangeHeaders(x *pdk.Exchange) {
	if !x.Upstream.BufferResponse {
		return
	}
	x.Request.Header.DelFunc(func(f *pdk.Field) bool {
		return (pdk.EqualFold(f.Name, "Range") || pdk.EqualFold(f.Name, "Request-Range")) && strings.Contains(strings.ToLower(f.Value), "bytes")
	})
}

// Host formats the upstream Host header for a route without preserve_host. It omits the scheme's
// default port.
func Host(t *pdk.Arena, scheme, name string, port int) string {
	if strings.Contains(name, ":") && !strings.HasPrefix(name, "[") {
		name = t.Concat("[", name, "]")
	}
	if isDefaultPort(scheme, port) {
		return name
	}
	b := t.Reserve(len(name) + len(":65535"))
	b = append(b, name...)
	b = append(b, ':')
	return t.Commit(strconv.AppendInt(b, int64(port), 10))
}

func isDefaultPort(scheme string, port int) bool {
	switch port {
	case 80:
		return scheme == "http" || scheme == "grpc"
	case 443:
		return scheme == "https" || scheme == "grpcs"
	}
	return false
}

// DescribesConnection reports whether a header is about framing or the client's address. A plugin may build
// headers from client input, which must not gain the authority of a trusted proxy.
func DescribesConnection(name, realIPHeader string) bool {
	name = strings.ToLower(name)
	return name == "host" || name == "content-length" || name == "expect" || message.HopByHop(name) ||
		strings.HasPrefix(name, "x-forwarded-") || pdk.EqualFold(name, cmp.Or(realIPHeader, "X-Real-IP"))
}

// Contains reports whether fields has a header with the name and value of f.
func Contains(fields []pdk.Field, f pdk.Field) bool {
	return slices.ContainsFunc(fields, func(other pdk.Field) bool { return pdk.EqualFold(other.Name, f.Name) && other.Value == f.Value })
}
