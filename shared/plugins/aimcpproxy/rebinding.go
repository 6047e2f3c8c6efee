package aimcpproxy

import (
	"net/http"
	"net/netip"
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/mcprpc"
)

var rebindingRefusal = &mcprpc.Refusal{
	Status: http.StatusForbidden,
	Code:   http.StatusForbidden,
	Text:   "possible DNS rebinding: add the host to the route's hosts",
}

func (p *plugin) read(x *pdk.Exchange) (mcprpc.Message, *mcprpc.Refusal) {
	if mayBeRebound(x) {
		return mcprpc.Message{}, rebindingRefusal
	}
	return mcprpc.Read(x, p.MaxBody)
}

// mayBeRebound reports whether a browser on this machine reached an open route by a name that a web site may have
// pointed here. A local MCP server refuses such a Host, but cannot once the gateway has replaced it.
func mayBeRebound(x *pdk.Exchange) bool {
	q := &x.Request
	switch {
	case q.Scheme != "http", !q.Client.Addr().IsLoopback(), !q.Header.Has("Origin"):
		return false
	case x.CredentialKey() != "", x.Credential.Token != "":
		return false
	case x.Route != nil && (len(x.Route.Hosts) > 0 || strings.Contains(x.Route.Expression, "http.host")):
		return false
	case x.Host().CallValue(subjectsKey{}) != nil: // a listener has checked the request
		return false
	}
	host := strings.ToLower(pdk.HostName(q.Host))
	_, err := netip.ParseAddr(strings.Trim(host, "[]"))
	return err != nil && !strings.HasSuffix("."+host, ".localhost")
}
