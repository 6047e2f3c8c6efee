package proxy_test

import (
	"fmt"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// An upgrade bypasses every cache. A header that the gateway does not act on does not.
func TestUpgradesBypassEveryCache(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	for _, p := range plugins.All {
		if cache := plugintest.Of(t, p.Name).Cache; cache != nil {
			t.Run(p.Name, func(t *testing.T) { g.in(t).checkUpgradeBypass(t, g.start(t, p.Name, &cache.Setup)) })
		}
	}
}

func (g *secureGateway) checkUpgradeBypass(t *testing.T, cache *runningSetup) {
	serve := func(routeMembers string, later ...string) {
		n := g.next()
		changes := append(cache.changes(g, fmt.Sprintf(`"route":%d`, n)),
			g.put("services", n, `"url":"http://%s"`, cache.upstream), g.put("routes", n, `"paths":["/"],"service":%d%s`, n, routeMembers))
		for _, members := range later {
			changes = append(changes, g.put("plugins", g.next(), "%s", members))
		}
		g.serve(changes...)
	}
	const script = `"name":"post-function","config":{"access":[%q]}`
	for _, later := range [][]string{nil, {fmt.Sprintf(script, "local a = 1")}} { // the cache waits for a script
		serve("", later...)
		for _, p := range clientProtocols {
			if p.kind != "websocket" {
				continue
			}
			g.sendAs(plainHTTP, userRequest{})
			if r := g.sendAs(p, userRequest{}); !r.served {
				t.Errorf("%v, %q: the handshake got %s, want a WebSocket", p, later, r.status)
			}
			if got := g.sendAs(plainHTTP, userRequest{}).header.Get("X-Cache-Status"); got != "Hit" {
				t.Errorf("%v, %q: after the handshake got %s, want Hit", p, later, got)
			}
		}
	}

	const asIngress = `,"filters":{"ingress_nginx":{"forwarded_for":"replace"}}`
	for _, c := range []struct{ route, script, connection, upgrade, want string }{
		{"", "", "Upgrade, HTTP2-Settings", "h2c", "Hit"},
		{"", "", "Upgrade", "SPDY/3.1", "Hit"},
		{"", "", "keep-alive", "websocket", "Hit"},
		{"", "kong.service.request.clear_header('Upgrade')", "Upgrade", "websocket", "Hit"},
		{asIngress, "", "Upgrade", "h2c", "Hit"},
		{asIngress, "", "Upgrade", "SPDY/3.1", "Bypass"},
	} {
		serve(c.route, fmt.Sprintf(script, "local a = 1 "+c.script))
		headers := []string{"Connection: " + c.connection, "Upgrade: " + c.upgrade}
		g.get("/")
		g.get("/", headers...)
		if got := g.get("/", headers...).Header.Get("X-Cache-Status"); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
