package proxy_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"net"
	"strconv"
	"strings"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit/referencetest"
)

const explainSeed = 20261125

// generator builds random configurations and requests from a small vocabulary.
type generator struct{ *rand.Rand }

func (p generator) oneOf(choices ...string) string { return choices[p.IntN(len(choices))] }

func (p generator) id() string {
	var id [16]byte
	for i := range id {
		id[i] = byte(p.Uint32())
	}
	id[6], id[8] = id[6]&0x0f|0x40, id[8]&0x3f|0x80
	return uuid.UUID(id).String()
}

// scopeMarker returns a plugin config that adds its scope to the response headers.
func scopeMarker(p generator, scope string, o schema.Object) schema.Object {
	o["id"], o["name"] = p.id(), "response-transformer"
	o["config"] = schema.Object{"add": schema.Object{"headers": []any{"X-Scope:" + scope}}}
	return o
}

func (p generator) configuration(g *gateway, upstream string) []config.Change {
	host, port, _ := net.SplitHostPort(upstream)
	n, _ := strconv.Atoi(port)
	changes := []config.Change{}
	if p.IntN(2) == 0 {
		changes = append(changes, g.change("plugins", scopeMarker(p, "global", schema.Object{})))
	}

	var services []string
	for i := range 3 {
		id := p.id()
		services = append(services, id)
		s := schema.Object{"id": id, "name": fmt.Sprint("s", i), "host": host, "port": int64(n), "protocol": "http"}
		if base := p.oneOf("", "/", "/base", "/base/"); base != "" {
			s["path"] = base
		}

		if p.IntN(2) == 0 {
			name := fmt.Sprint("up", i)
			changes = append(changes, g.change("upstreams", schema.Object{"id": id[:35] + "0", "name": name}),
				g.change("targets", schema.Object{"id": id[:35] + "1", "target": upstream, "upstream": schema.Object{"id": id[:35] + "0"}}))
			s["host"] = name
		}

		changes = append(changes, g.change("services", s))
		if p.IntN(2) == 0 {
			changes = append(changes, g.change("plugins", scopeMarker(p, "service", schema.Object{"service": schema.Object{"id": id}})))
		}
	}

	for range 2 + p.IntN(12) {
		id := p.id()
		r := schema.Object{
			"id": id, "strip_path": p.IntN(2) == 0, "preserve_host": p.IntN(2) == 0,
			"paths": []any{p.oneOf("/", "/a", "/a/b", "=/a", "/ab", "~/a/(?<id>[a-z]+)", "~/(a|b)/", "/a/")},
		}

		if s := p.IntN(len(services) + 1); s < len(services) {
			r["service"] = schema.Object{"id": services[s]}
		}
		if p.IntN(3) == 0 {
			r["hosts"] = []any{p.oneOf("a.test", "*.test", "a.*", "b.test")}
		}
		if p.IntN(4) == 0 {
			r["methods"] = []any{p.oneOf("GET", "PUT")}
		}
		if p.IntN(4) == 0 {
			r["headers"] = schema.Object{"x-v": []any{p.oneOf("1", "2", "~*^[0-9]$")}}
		}
		if p.IntN(6) == 0 {
			r["protocols"], r["https_redirect_status_code"] = []any{"https"}, int64([]int{426, 301, 308}[p.IntN(3)])
		}

		changes = append(changes, g.change("routes", r))
		if p.IntN(2) == 0 {
			changes = append(changes, g.change("plugins", scopeMarker(p, "route", schema.Object{"route": schema.Object{"id": id}})))
		}
	}

	return changes
}

// TestExplainMatchesLiveTraffic compares explanations with what a live node does.
func TestExplainMatchesLiveTraffic(t *testing.T) {
	g := newGateway(t, func(o *proxy.Options) { o.AllowDebug = true })
	up := referencetest.NewUpstream(t, 28900)
	p := generator{rand.New(rand.NewPCG(explainSeed, 1))}

	served, refused, missed := 0, 0, 0
	for round := range 25 {
		g.serve(p.configuration(g, up.Address())...)
		for range 30 {
			q := &explain.Request{
				Method: p.oneOf("GET", "PUT", "POST"), Scheme: "http", Host: p.oneOf("a.test", "b.test", "x.test", "a.example", "A.Test"),
				Path: p.oneOf("/", "/a", "/a/", "/a/b", "/a/b/c", "/ab", "/b/x", "/abc?q=1", "/a/./b", "/%61/b?"),
			}
			if p.IntN(2) == 0 {
				q.Headers = [][2]string{{"X-V", p.oneOf("1", "2", "x")}}
			}

			text := fmt.Sprintf("%s %s HTTP/1.1\r\nHost: %s\r\nKong-Debug: 1\r\n", q.Method, q.Path, q.Host)
			for _, h := range q.Headers {
				text += h[0] + ": " + h[1] + "\r\n"
			}
			if _, port, err := net.SplitHostPort(g.address); err == nil {
				q.Port, _ = strconv.Atoi(port)
			}

			explained, err := g.proxy.Explain(q)
			if err != nil {
				t.Fatal(err)
			}
			live := g.do(text + "\r\n")
			switch {
			case !explained.Matched:
				missed++
			case explained.Response != nil:
				refused++
			default:
				served++
			}

			if wrong := diffExplanation(explained, &live); wrong != "" {
				b, _ := json.MarshalIndent(explained, "", " ")
				t.Fatalf("seed %d round %d: %s: %s\n%s\n%d %v %s", explainSeed, round, text, wrong, b, live.StatusCode, live.Header, live.body)
			}
		}
	}

	t.Logf("%d served, %d answered by the gateway, %d without route", served, refused, missed)
	if served < 100 || refused < 20 || missed < 10 {
		t.Error("the cases test little")
	}
}

// diffExplanation describes how an explanation differs from the live response.
func diffExplanation(explained *explain.Explanation, live *response) string {
	route := live.Header.Get("Kong-Route-Id")
	if explained.Matched != (route != "") ||
		explained.Matched && (explained.Route.ID != route || explained.Candidates[0].Route.ID != route || !explained.Candidates[0].Wins) {
		return "another route: " + route
	}

	scope := ""
	if len(explained.Plugins) > 0 {
		if _, after, ok := strings.Cut(string(explained.Plugins[0].Config), "X-Scope:"); ok {
			scope, _, _ = strings.Cut(after, `"`)
		}
	}
	if got := live.Header.Get("X-Scope"); got != scope || scope != "" && explained.Plugins[0].Scope[0] != scope {
		return "other plugins: " + got
	}

	if explained.Response != nil {
		if explained.Response.Status != live.StatusCode ||
			explained.Response.Location != live.Header.Get("Location") ||
			explained.Response.Status != 301 && explained.Response.Status != 308 && !strings.Contains(live.body, explained.Response.Message) {
			return "another answer"
		}
		return ""
	}

	var echo struct {
		URL     string      `json:"url"`
		Headers [][2]string `json:"headers"`
	}
	if err := json.Unmarshal([]byte(live.body), &echo); err != nil {
		return err.Error()
	}

	if echo.URL != explained.Upstream.Path || len(explained.Upstream.Targets) != 1 {
		return "another upstream: " + echo.URL
	}
	for _, h := range echo.Headers {
		if h[0] == "Host" && explained.Upstream.HostHeader != "" && h[1] != explained.Upstream.HostHeader {
			return "another Host: " + h[1]
		}
	}
	return ""
}

// TestExplainStreams checks that streams are explained with stream routes and plugins.
func TestExplainStreams(t *testing.T) {
	g := newGateway(t, nil)
	p := generator{rand.New(rand.NewPCG(explainSeed, 2))}
	service, db, dns, tcp := p.id(), p.id(), p.id(), []any{"tcp"}
	to := func(port int64) []any { return []any{schema.Object{"port": port}} }

	g.serve(
		g.change("services", schema.Object{"id": service, "name": "db", "protocol": "tcp", "host": "10.0.0.5", "port": int64(5432)}),
		g.change("routes", schema.Object{"id": db, "protocols": tcp, "destinations": to(5432), "service": schema.Object{"id": service}}),
		g.change("routes", schema.Object{
			"id": p.id(), "protocols": tcp, "service": schema.Object{"id": service},
			"destinations": to(5432), "sources": []any{schema.Object{"ip": "192.0.2.0/24"}},
		}),
		g.change("routes", schema.Object{"id": dns, "protocols": []any{"udp"}, "destinations": to(53)}),
		g.change("routes", schema.Object{"id": p.id(), "paths": []any{"/"}}),
		g.change("plugins", schema.Object{"id": p.id(), "name": "ip-restriction", "protocols": tcp, "config": schema.Object{"deny": []any{"10.0.0.9"}}}),
		g.change("plugins", schema.Object{"id": p.id(), "name": "correlation-id"}),
	)

	for _, c := range []struct {
		q          explain.Request
		route      string
		to         string
		wantStatus int
	}{
		{explain.Request{Scheme: "tcp", Port: 5432}, db, "tcp://10.0.0.5:5432", 0},
		{explain.Request{Scheme: "tcp", Destination: "10.0.0.1:5432"}, db, "tcp://10.0.0.5:5432", 0},
		{explain.Request{Scheme: "udp", Port: 53}, dns, "", 503},
		{explain.Request{Scheme: "tcp", Port: 53}, "", "", 500},
	} {
		explained, err := g.proxy.Explain(&c.q)
		if err != nil {
			t.Fatal(err)
		}

		route, to, status := "", "", 0
		if explained.Route != nil {
			route = explained.Route.ID
		}
		if u := explained.Upstream; u != nil {
			to = fmt.Sprintf("%s://%s:%d%s%s", u.Scheme, u.Host, u.Port, u.Path, u.HostHeader)
		}
		if explained.Response != nil {
			status = explained.Response.Status
		}

		if route != c.route || to != c.to || status != c.wantStatus || len(explained.Plugins) != 1 || explained.Plugins[0].Name != "ip-restriction" {
			t.Errorf("%+v: got route %s, %s, %d, %v", c.q, route, to, status, explained.Plugins)
		}
	}

	explained, err := g.proxy.Explain(&explain.Request{Scheme: "tcp", Port: 5432, Source: "192.0.2.8"})
	if err != nil || len(explained.Candidates) != 2 ||
		explained.Candidates[1].LossReason != "server names, or sources with destinations, first: no, the other has yes" {
		t.Errorf("got %+v, %v", explained, err)
	}
}

func TestExplainRejectsInvalidInput(t *testing.T) {
	g := newGateway(t, nil)
	for want, q := range map[string]explain.Request{
		"path":        {Path: "a", Scheme: "http"},
		"scheme":      {Path: "/", Scheme: "ftp"},
		"http":        {Path: "/", Scheme: "http", HTTP: "4"},
		"source":      {Path: "/", Scheme: "http", Source: "x"},
		"destination": {Scheme: "tcp", Destination: "x"},
		"port":        {Path: "/", Scheme: "http", Port: 70000},
		"consumer":    {Path: "/", Scheme: "http", Consumer: "nobody"},
	} {
		if _, err := g.proxy.Explain(&q); err == nil || !strings.HasPrefix(err.Error(), want+":") {
			t.Errorf("%s: %v", want, err)
		}
	}
}
