package pdk

import (
	"cmp"
	"net/netip"
	"strings"
)

// ProxyHeader holds the addresses of a PROXY protocol header. It must not be modified.
type ProxyHeader struct {
	// Source is the load balancer's client, and Destination the address to which it connected.
	Source, Destination netip.AddrPort
}

// Sender returns the address of whoever wrote the request's headers: Peer, or the client of a TCP load balancer.
func (q *Request) Sender() netip.AddrPort {
	if q.ViaTCPProxy {
		return q.ProxyHeader.Source
	}
	return q.Peer
}

// StatedScheme returns the scheme in the request's X-Forwarded-Proto, whether or not its sender is trusted, or "".
// Decide on access with ForwardedProto.
//
// For bundled plugins.
func (q *Request) StatedScheme() string {
	return ParseForwardedProto(q.Header.Get("X-Forwarded-Proto"))
}

// ParseForwardedProto returns the scheme that the first proxy has put in an X-Forwarded-Proto value. Case does not
// matter, and ws and wss, which Traefik sends for WebSockets, are http and https. Other schemes are returned as they are.
//
// For the host.
func ParseForwardedProto(value string) string {
	if value == "" {
		return ""
	}
	scheme, _, _ := strings.Cut(value, ",")
	scheme = strings.TrimSpace(scheme)
	switch {
	case EqualFold(scheme, "https"), EqualFold(scheme, "wss"):
		return "https"
	case EqualFold(scheme, "http"), EqualFold(scheme, "ws"):
		return "http"
	}
	return scheme
}

// Forwarded holds the values of the X-Forwarded-* headers that the gateway sends upstream. A header with
// an empty value is not sent.
type Forwarded struct {
	For, Proto, Host, Port, Path, Prefix string
}

// Forwarded returns the X-Forwarded-* values of a routed request. They are computed on the first call,
// and a plugin may change them in the access phase.
func (x *Exchange) Forwarded() *Forwarded {
	if !x.hasForwarded {
		x.hasForwarded = true
		x.computeForwarded(&x.forwarded)
	}
	return &x.forwarded
}

func (x *Exchange) computeForwarded(f *Forwarded) {
	q := &x.Request
	h := &q.Header
	f.Proto = q.Scheme
	f.Host = q.ForwardedHost
	f.Path = q.RawPath
	if q.ForwardedPort > 0 { // a Unix socket has no port
		f.Port = x.Text.Int(int64(q.ForwardedPort))
	}
	if x.MatchedPrefix != "/" {
		f.Prefix = x.MatchedPrefix
	}

	if q.Trusted {
		f.Proto = cmp.Or(q.StatedScheme(), f.Proto)
		f.Host = cmp.Or(h.Get("X-Forwarded-Host"), f.Host)
		f.Port = cmp.Or(h.Get("X-Forwarded-Port"), f.Port)
		f.Path = cmp.Or(h.Get("X-Forwarded-Path"), f.Path)
		f.Prefix = cmp.Or(h.Get("X-Forwarded-Prefix"), f.Prefix)
	}

	// An existing list is extended with its sender. A new list starts with the client.
	list := h.Get("X-Forwarded-For")
	if list == "" {
		f.For = x.formatIP(q.Client)
		return
	}
	if h.Count("X-Forwarded-For") > 1 {
		list = strings.Join(h.Values(nil, "X-Forwarded-For"), ", ")
	}
	f.For = x.Text.Concat(list, ", ", x.formatIP(q.Sender()))
}

// ChangedForwarded returns the result of [Exchange.Forwarded] if a plugin has changed a value other than For,
// and otherwise nil.
//
// For the host.
func (x *Exchange) ChangedForwarded() *Forwarded {
	if !x.hasForwarded {
		return nil
	}
	var original Forwarded
	x.computeForwarded(&original)
	original.For = x.forwarded.For
	if original == x.forwarded {
		return nil
	}
	return &x.forwarded
}

func (x *Exchange) formatIP(a netip.AddrPort) string {
	if !a.IsValid() {
		return ""
	}
	return x.Text.Commit(a.Addr().Unmap().AppendTo(x.Text.Reserve(46)))
}
