package routefilter

import (
	"cmp"
	"errors"
	"net/netip"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/ipset"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/serverblock"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// nginxFilter is a compiled ingress_nginx filter.
type nginxFilter struct {
	config               *entity.NginxFilter
	realIPHeader         string
	proxies, blocked     networks
	userAgents, referers *schema.Regex
}

// proxyProtocol is the real_ip_header with which no request header names the client, as in nginx.
const proxyProtocol = "proxy_protocol"

type networks struct{ set ipset.Set }

func parseNetworks(list []string) (networks, error) {
	var parsed []netip.Prefix
	for _, text := range list {
		network, err := netip.ParsePrefix(text)
		if err != nil {
			return networks{}, err
		}
		parsed = append(parsed, network)
	}
	return networks{ipset.New(parsed)}, nil
}

func (n *networks) contains(a netip.Addr) bool { return n.set.Contains(a.Unmap()) }

func newNginx(e *entity.NginxFilter) (*nginxFilter, error) {
	n := &nginxFilter{config: e, realIPHeader: cmp.Or(e.RealIPHeader, "X-Forwarded-For")}
	if e.RealIPHeader == proxyProtocol {
		n.realIPHeader = "X-Forwarded-For" // only for X-Original-Forwarded-For
	}
	var errs [4]error
	n.proxies, errs[0] = parseNetworks(e.RealIPFrom)
	n.blocked, errs[1] = parseNetworks(e.BlockCIDRs)
	if e.BlockUserAgents != "" {
		n.userAgents, errs[2] = schema.CompileRegex(e.BlockUserAgents)
	}
	if e.BlockReferers != "" {
		n.referers, errs[3] = schema.CompileRegex(e.BlockReferers)
	}
	return n, errors.Join(errs[:]...)
}

// nginx returns the route's ingress_nginx filter, or nil.
func (l List) nginx() *nginxFilter {
	if len(l) == 0 {
		return nil
	}
	return l[0].nginx
}

// DecodesRequest reports whether the route is matched against the result of DecodePath.
func (l List) DecodesRequest() bool { return l.nginx() != nil }

// DecodePath returns a path as nginx reads it. ambiguous is false if Kong reads it alike.
func DecodePath(rawPath string) (path string, ambiguous bool) {
	if !strings.Contains(rawPath, "%") {
		return "", false
	}
	return urlpath.Decode(rawPath), true
}

// KeepsRawPath reports whether a path that nothing changes is forwarded as the client sent it.
func (l List) KeepsRawPath() bool { return l.nginx() != nil }

// ResolvesClient reports whether the route has its own trusted proxies, and so needs AdmitClient.
func (l List) ResolvesClient() bool { return l.nginx() != nil }

// TrustsSender reports whether the route obeys the forwarding headers of a request, and lists its sender as a proxy.
func (l List) TrustsSender(q *pdk.Request) bool {
	n := l.nginx()
	return n != nil && n.config.UseForwardedHeaders && n.proxies.contains(q.Sender().Addr())
}

// AdmitClient finds the client of a request whose x.Upstream is filled in, and refuses one that is on a block list.
func (l List) AdmitClient(x *pdk.Exchange) {
	n := l.nginx()
	host := n.resolveClient(x)
	if x.Upstream.HostHeader == x.Request.Host && host != x.Request.Host {
		x.Upstream.HostHeader = host
		x.Upstream.OpenHost = host
	}
	x.Request.AnyUpgrade = true
	if !x.Exited() && n.blocks(&x.Request) {
		respond.Fail(x.WithReason("the request is on a block list of the route"), 403, "Forbidden")
	}
}

// resolveClient finds the client behind the filter's proxies, and sets what the upstream is told about it.
// It returns the Host header to forward.
func (n *nginxFilter) resolveClient(x *pdk.Exchange) (host string) {
	q := &x.Request
	h := &q.Header
	if q.ProxyHeader != nil && !q.Trusted && n.proxies.contains(q.Peer.Addr()) {
		TrustProxyHeader(q) // even if the node's settings do not list the load balancer
	}

	f := x.Forwarded()
	if n.config.DropUnderscoreHeaders {
		h.DelFunc(func(field *pdk.Field) bool { return strings.Contains(field.Name, "_") })
	}

	fromProxy := n.proxies.contains(q.Client.Addr())
	overridesGuess := q.IsClientGuessed && n.proxies.contains(q.Sender().Addr()) // the filter's header is spelled out
	if (fromProxy || overridesGuess) && n.config.RealIPHeader != proxyProtocol {
		n.readClient(q)
	}
	if n.config.ForwardedFor == "replace" && !q.Trusted {
		const maxIPLength = 46 // INET6_ADDRSTRLEN
		f.For = x.Text.Commit(q.Client.Addr().Unmap().AppendTo(x.Text.Reserve(maxIPLength)))
	}

	forwardHostPort(x)
	host = q.Host
	if n.config.UseForwardedHeaders {
		obeyForwardedHeaders(x, fromProxy || n.proxies.contains(q.Sender().Addr()))
		host = f.Host
	}
	if q.ProxyHeader != nil {
		n.obeyProxyPort(x)
	}
	return host
}

// readClient takes the client from the filter's header, if that names one.
func (n *nginxFilter) readClient(q *pdk.Request) {
	var values [8]string
	client := serverblock.RealIP(netip.AddrPort{}, q.Header.Values(values[:0], n.realIPHeader), true, n.proxies.contains)
	if client.IsValid() {
		q.Client = client
		q.Disputed = [2]netip.Addr{}
	}
}

// TrustProxyHeader makes the source in the PROXY header the request's sender. The source also becomes the
// client, unless the client is already known, as for a subrequest.
func TrustProxyHeader(q *pdk.Request) {
	q.ViaTCPProxy = true
	if q.Client == q.Peer {
		q.Client = q.ProxyHeader.Source
	}
}

// obeyProxyPort applies the port to which the load balancer's client connected. 443 means that it used TLS.
func (n *nginxFilter) obeyProxyPort(x *pdk.Exchange) {
	q := &x.Request
	f := x.Forwarded()
	port := q.ProxyHeader.Destination.Port()
	if port == 443 {
		q.ForwardedProto = "https"
		f.Proto = "https"
	}
	obeysHeaders := q.Trusted || n.config.UseForwardedHeaders
	if !obeysHeaders || q.Header.Get("X-Forwarded-Port") == "" {
		q.ForwardedPort = int(port)
		f.Port = x.Text.Int(int64(port))
	}
}

func obeyForwardedHeaders(x *pdk.Exchange, fromProxy bool) {
	q := &x.Request
	h := &q.Header
	f := x.Forwarded()
	f.Proto = cmp.Or(h.Get("X-Forwarded-Proto"), f.Proto)
	q.ForwardedProto = pdk.ParseForwardedProto(f.Proto)
	f.Port = cmp.Or(h.Get("X-Forwarded-Port"), f.Port)
	if port, err := strconv.ParseUint(f.Port, 10, 16); err == nil {
		q.ForwardedPort = int(port)
	}
	if first, _, _ := strings.Cut(h.Get("X-Forwarded-Host"), ","); first != "" && fromProxy {
		f.Host = first
		q.ForwardedHost = pdk.HostName(first)
	}
}

// blocks reports whether the request is on one of the block lists.
func (n *nginxFilter) blocks(q *pdk.Request) bool {
	_, isBlocked := q.RefusedClient(func(a netip.Addr) bool { return !n.blocked.contains(a) })
	return isBlocked || mayMatch(n.userAgents, &q.Header, "User-Agent") || mayMatch(n.referers, &q.Header, "Referer")
}

func mayMatch(r *schema.Regex, h *pdk.Header, name string) bool {
	if r == nil {
		return false
	}
	matches, undecided := r.Test(h.Get(name), nil)
	return matches || undecided != nil
}

// AddRequestHeaders adds the headers that ingress-nginx sends and Kong does not. The request must still
// have the client's X-Forwarded-* headers.
func (l List) AddRequestHeaders(x *pdk.Exchange) {
	n := l.nginx()
	if n == nil {
		return
	}
	h := &x.Request.Header
	copyHeader(h, "X-Original-Forwarded-For", n.realIPHeader)
	copyHeader(h, "X-Original-Forwarded-Host", "X-Forwarded-Host")
	h.Set("X-Request-ID", cmp.Or(h.Get("X-Request-ID"), x.ID))
	h.Set("X-Forwarded-Scheme", x.Forwarded().Proto)
	h.Set("X-Scheme", x.Forwarded().Proto)
}

func copyHeader(h *pdk.Header, to, from string) {
	var values [8]string
	if value := strings.Join(h.Values(values[:0], from), ", "); value != "" {
		h.Set(to, value)
	} else {
		h.Del(to)
	}
}

// addResponseHeaders adds Strict-Transport-Security.
func (n *nginxFilter) addResponseHeaders(x *pdk.Exchange) {
	if n.config.HSTS != "" && x.Request.Scheme == "https" {
		x.Response.Header.Set("Strict-Transport-Security", n.config.HSTS)
	}
}
