package proxy_test

import (
	"cmp"
	"fmt"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// routeShape is a way to attach a plugin and upstreams to a route.
type routeShape struct {
	name     string
	scope    string // of the plugin
	rules    bool   // the route has backends, a mirror and filters instead of a service
	rerouted bool   // the request arrives through the rewrite of another route
}

var routeShapes = []routeShape{
	{name: "plain route", scope: "route"},
	{name: "route with rules", scope: "route", rules: true},
	{name: "backend's service", scope: "service", rules: true},
	{name: "rerouted", scope: "route", rerouted: true},
}

// What a plugin denies as a plain request, it denies in every protocol and on every shape of route. Neither
// the backend nor the mirror receives the request, while both receive one that the plugin allows.
func TestEveryDenialInEveryProtocol(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	g := newSecureGateway(t)
	for _, p := range plugins.All {
		for _, d := range plugintest.Of(t, p.Name).DenialsOrDefault() {
			t.Run(path.Join(p.Name, d.Variant), func(t *testing.T) { g.in(t).checkDenial(t, p, &d) })
		}
	}
}

// What a guard denies on its route, it denies in another spelling that an open route takes.
func TestEveryGuardInAnotherSpelling(t *testing.T) {
	t.Parallel()
	g := newSecureGateway(t)
	for _, p := range plugins.All {
		if !pluginset.IsGuard(p) {
			continue
		}
		for _, d := range plugintest.Of(t, p.Name).DenialsOrDefault() {
			t.Run(path.Join(p.Name, d.Variant), func(t *testing.T) { g.in(t).checkSpelling(t, p, d) })
		}
	}
}

func (g *secureGateway) checkSpelling(t *testing.T, plugin *pdk.Plugin, d plugintest.Denial) {
	setup := g.start(t, plugin.Name, &d.Setup)
	n := g.next()
	open := g.next()
	changes := slices.Concat(g.common, setup.changes(g, fmt.Sprintf(`"service":%d`, n)))
	for name, config := range setup.configs { // such as the AI proxy whose tokens a limit counts
		if !pluginset.IsGuard(plugins.Bundled().ByName(name)) {
			changes = append(changes, g.put("plugins", g.next(), `"name":%q,"config":%s,"service":%d`, name, config, open))
		}
	}
	g.serve(append(changes,
		g.put("services", n, `"url":"http://%s"`, setup.upstream),
		g.put("routes", n, `"paths":["~/[^;]*$"],"strip_path":false,"service":%d`, n),
		g.put("services", open, `"url":"http://%s"`, setup.upstream),
		g.put("routes", open, `"paths":["/"],"strip_path":false,"service":%d`, open),
	)...)

	send := func(q plugintest.Request) userResult {
		q.Path = "/;x" + cmp.Or(q.Path, "/test.Echo/Call")
		return g.sendAs(clientProtocols[0], userRequest{Request: q, user: "alice"})
	}
	if d.Repeated {
		send(d.Denied)
	}
	if got := send(d.Denied); got.status != strconv.Itoa(d.Status) || g.arrived("backend", got.id) {
		t.Errorf("the denied request got %s, want %d", got.status, d.Status)
	}
	if got := send(d.Allowed); !got.served {
		t.Errorf("the allowed request got %s %s", got.status, got.body)
	}
}

func (g *secureGateway) checkDenial(t *testing.T, plugin *pdk.Plugin, d *plugintest.Denial) {
	setup := g.start(t, plugin.Name, &d.Setup)
	mirror := g.startUpstream(t, "mirror", plugintest.Response{})

	type arrival struct {
		what, id        string
		backend, mirror bool
	}
	var arrivals []arrival
	for _, shape := range routeShapes {
		for _, p := range protocolsOf(plugin, d) {
			what := fmt.Sprint(shape.name, " ", p)
			refused := slices.Contains(d.Refuses, p.kind)
			g.serveShape(shape, p, setup, mirror)

			if d.Repeated {
				g.sendAs(p, userRequest{Request: d.Denied, user: "alice"})
			}
			denied := g.sendAs(p, userRequest{Request: d.Denied, user: "alice"})
			hasStatus := p.kind == "http" || (p.kind == "websocket" && !refused)
			if denied.served || (hasStatus && denied.status != strconv.Itoa(d.Status)) {
				t.Errorf("%s: the denied request got %s, want %d", what, denied.status, d.Status)
			}

			control := userRequest{Request: d.Allowed, user: "alice"}
			if p.kind == "websocket" {
				control.Body = "" // as in the handshakes of real clients
			}
			allowed := g.sendAs(p, control)
			if allowed.served == refused {
				t.Errorf("%s: the allowed request got %s, want served = %t", what, allowed.status, !refused)
			}

			mirrored := !refused && shape.rules && p.kind != "websocket"
			arrivals = append(arrivals, arrival{what + ": denied", denied.id, false, false}, arrival{what + ": allowed", allowed.id, !refused, mirrored})
		}
	}

	testkit.WaitFor(t, "the mirrors to finish", func() bool { return strings.HasSuffix(string(g.proxy.AppendMirrorMetrics(nil)), "_active 0\n") })
	for _, want := range arrivals {
		for role, wanted := range map[string]bool{"backend": want.backend, "mirror": want.mirror} {
			if g.arrived(role, want.id) != wanted {
				t.Errorf("%s request reached the %s: %t, want %t", want.what, role, !wanted, wanted)
			}
		}
	}
}

// protocolsOf returns the protocols that a plugin applies to by default, and that can carry the denied request.
func protocolsOf(plugin *pdk.Plugin, d *plugintest.Denial) []clientProtocol {
	defaults := fmt.Sprint(plugin.Schema.Field("protocols").Default)
	needsBody := d.Denied.Body != "" && !slices.Contains(d.Refuses, "websocket")
	needsMethod := d.Denied.Method != "" || d.Allowed.Method != ""
	needsPath := d.Denied.Path != "" || d.Allowed.Path != ""
	return slices.DeleteFunc(slices.Clone(clientProtocols), func(p clientProtocol) bool {
		if needsMethod {
			return p.kind != "http"
		}
		if needsPath && p.kind == "grpc" {
			return true
		}
		if p.kind == "websocket" && p.version > 1 {
			return needsBody
		}
		return p.route == "grpcs" && !strings.Contains(defaults, "grpcs")
	})
}

func (g *secureGateway) serveShape(shape routeShape, p clientProtocol, setup *runningSetup, mirror net.Addr) {
	const filters = `"filters":{"request_headers":{"set":[{"name":"X-Filtered","value":"a"}]},"rewrite":{"host":"rewritten.test"}}`
	scheme := "http"
	if p.kind == "grpc" {
		scheme = "grpc"
	}

	n := g.next()
	changes := slices.Concat(g.common, setup.changes(g, fmt.Sprintf(`%q:%d,"protocols":[%q]`, shape.scope, n, p.route)))
	target := fmt.Sprintf(`"service":%d`, n)
	if shape.rules {
		target = filters
		other := g.next()
		changes = append(changes,
			g.put("route_backends", n, `"route":%d,"service":%d`, n, n),
			g.put("route_backends", other, `"route":%d,"service":%d,%s`, n, n, filters),
			g.put("services", other, `"url":"%s://%s"`, scheme, mirror),
			g.put("route_mirrors", n, `"route":%d,"service":%d`, n, other),
		)
	}

	if shape.rerouted { // the path stays, because requests may be signed
		first := g.next()
		target += `,"headers":{"x-rerouted":["1"]}`
		changes = append(changes,
			g.put("routes", first, `"paths":["/"],"strip_path":false`),
			g.put("plugins", first, `"name":"pre-function","route":%d,"config":{"access":["kong.service.request.set_header('X-Rerouted', '1')"]}`, first),
			g.put("plugins", g.next(), `"name":"nginx-directives","route":%d,"config":{"location":%s}`, first, snippetJSON(g.t, `rewrite ^(.*)$ $1;`)),
		)
	}

	g.serve(append(changes,
		g.put("services", n, `"url":"%s://%s"`, scheme, setup.upstream),
		g.put("routes", n, `"paths":["/"],"strip_path":false,"protocols":[%q],%s`, p.route, target),
	)...)
}
