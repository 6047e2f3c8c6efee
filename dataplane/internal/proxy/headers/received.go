package headers

import (
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/message"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Receive prepares a request's headers for the router and the plugins. It removes those that Connection lists,
// so that a client cannot strip what plugins add. It also removes those that nobody may send, unless a plugin
// has made the request. If it returns true, RemoveUntrusted must follow the routing.
//
// It is not inlined, to keep the stacks of idle connections small. See forward.Call.pickPeer.
//
//go:noinline
func Receive(h *pdk.Header, byPlugin bool) (needsTrust bool) {
	var listed, reserved bool
	fields := h.Fields()
	for i := range fields {
		f := &fields[i]
		if pdk.MayBeReserved(f.Name) {
			sender := pdk.SenderOf(f.Name)
			reserved = reserved || sender == pdk.NoSender
			needsTrust = needsTrust || sender == pdk.TrustedSender
		}
		if len(f.Name) == len("Connection") && pdk.EqualFold(f.Name, "Connection") && !isPlainConnection(f.Value) {
			listed = true
		}
	}

	if listed {
		removeConnectionListed(h)
	}
	if reserved && !byPlugin {
		h.DelReserved()
	}
	h.TrackEdits()
	return needsTrust && !byPlugin
}

func isPlainConnection(v string) bool {
	return pdk.EqualFold(v, "keep-alive") || pdk.EqualFold(v, "close") || v == ""
}

// removeConnectionListed removes the headers that Connection lists as hop-by-hop.
func removeConnectionListed(h *pdk.Header) {
	for _, f := range h.Values(nil, "Connection") {
		for token := range strings.SplitSeq(f, ",") {
			token = strings.TrimSpace(token)
			switch {
			case token == "", pdk.EqualFold(token, "close"), pdk.EqualFold(token, "keep-alive"), pdk.EqualFold(token, "upgrade"), pdk.EqualFold(token, "te"):
			case pdk.EqualFold(token, "connection"), message.IsIdentityHeader(token):
				// Keep headers that identify the client, because an earlier proxy may have set them.
			default:
				h.Del(token)
			}
		}
	}
}

// RemoveUntrusted removes the headers in which a sender that is not trusted states the scheme or the URL, such as
// Forwarded. It needs the route's rules, which may be nil, because those can trust more proxies than the node does.
//
//go:noinline
func RemoveUntrusted(q *pdk.Request, rules *plan.Rules) {
	if q.Trusted || (rules != nil && rules.Filters.TrustsSender(q)) {
		return
	}
	h := &q.Header
	h.DelFunc(func(f *pdk.Field) bool { return pdk.SenderOf(f.Name) == pdk.TrustedSender && !h.IsEdited(f.Name) })
}
