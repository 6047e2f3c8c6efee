package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/dataplane/internal/wire/testnet"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// numberedID returns a UUID for small numbers. Entities of different kinds may share one.
func numberedID(n int) string { return fmt.Sprintf("00000000-0000-4000-8000-%012d", n) }

// put returns a change that stores entity number n. fields are JSON members, in which "route" and
// "service" may be entity numbers.
func (g *gateway) put(kind string, n int, fields string, args ...any) config.Change {
	g.t.Helper()
	o, err := schema.DecodeObject(fmt.Appendf(nil, "{"+fields+"}", args...))
	if err != nil {
		g.t.Fatal(err)
	}
	o["id"] = numberedID(n)
	for _, name := range []string{"route", "service"} {
		var number int
		if _, err := fmt.Sscan(fmt.Sprint(o[name]), &number); err == nil {
			o[name] = schema.Object{"id": numberedID(number)}
		}
	}
	return g.change(kind, o)
}

func (g *gateway) get(target string, headers ...string) response {
	g.t.Helper()
	text := "GET " + target + " HTTP/1.1\r\nHost: example.com\r\n"
	for _, h := range headers {
		text += h + "\r\n"
	}
	return g.do(text + "\r\n")
}

func testServer(t *testing.T, handler http.HandlerFunc) string {
	t.Helper()
	s := testnet.NewUnstartedServer(t, handler)
	s.Start()
	t.Cleanup(s.Close)
	return s.URL
}

// pathServer responds with the request's target and its header X-Backend.
func pathServer(t *testing.T) string {
	t.Helper()
	return testServer(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, r.RequestURI+r.Header.Get("X-Backend"))
	})
}

// wantOutcomes checks the set of outcomes of many requests: the body of a 200, or else the status. The
// outcomes must be about equally likely, and at most three.
func (g *gateway) wantOutcomes(want ...string) {
	g.t.Helper()
	got, wanted := map[string]bool{}, map[string]bool{}
	for range 80 {
		if r := g.get("/"); r.StatusCode == http.StatusOK {
			got[r.body] = true
		} else {
			got[r.Status[:3]] = true
		}
	}
	for _, outcome := range want {
		wanted[outcome] = true
	}
	if diff := cmp.Diff(wanted, got); diff != "" {
		g.t.Error(diff)
	}
}

// splitGateway serves route 1 with backends 1 and 2, for the services 1 at /a and 2 at /b.
func splitGateway(t *testing.T) (g *gateway, url string) {
	t.Helper()
	g, url = newGateway(t, nil), pathServer(t)
	g.serve(
		g.put("services", 1, `"url":"%s/a"`, url), g.put("services", 2, `"url":"%s/b"`, url),
		g.put("routes", 1, `"paths":["/"]`),
		g.put("route_backends", 1, `"route":1,"service":1`), g.put("route_backends", 2, `"route":1,"service":2`),
	)
	return g, url
}

func TestBackendsFollowChanges(t *testing.T) {
	g, url := splitGateway(t)
	g.wantOutcomes("/a", "/b")
	for _, step := range []struct {
		change config.Change
		want   []string
	}{
		{g.put("route_backends", 2, `"route":1,"service":2,"filters":{"request_headers":{"set":[{"name":"X-Backend","value":"!"}]}}`), []string{"/a", "/b!"}},
		{g.put("services", 2, `"url":"%s/c"`, url), []string{"/a", "/c!"}},
		{g.put("services", 2, `"url":%q,"enabled":false`, url), []string{"/a", "503"}},
		{g.put("services", 2, `"url":"https://localhost","client_certificate":{"id":%q}`, numberedID(9)), []string{"/a", "503"}},
		{config.Change{Op: config.Delete, Kind: "services", ID: numberedID(2)}, []string{"/a", "503"}},
		{g.put("route_backends", 2, `"route":1`), []string{"/a", "500"}},
		{g.put("plugins", 1, `"name":"key-auth","service":1`), []string{"401", "500"}},
		{g.put("route_backends", 2, `"route":1,"weight":0`), []string{"401"}},
		{config.Change{Op: config.Delete, Kind: "plugins", ID: numberedID(1)}, []string{"/a"}},
		{g.put("routes", 1, `"paths":["/"],"service":1`), []string{"503"}},
		{g.put("routes", 1, `"paths":["/"]`), []string{"/a"}},
		{g.put("route_backends", 1, `"route":1,"service":1,"weight":0`), []string{"500"}},
	} {
		g.apply(step.change)
		t.Logf("after the change of %s: %s", step.change.Kind, step.change.Body)
		g.wantOutcomes(step.want...)
	}
}

// TestBackendWithMissingPlugin checks that a plugin that the node cannot run blocks a share that is new
// to its service, and no other.
func TestBackendWithMissingPlugin(t *testing.T) {
	g, url := splitGateway(t)
	missing := func(n int) config.Change {
		body := fmt.Appendf(nil, `{"id":%q,"name":"not-installed","enabled":true,"protocols":["http"],"service":{"id":%[1]q}}`, numberedID(n))
		return config.Change{Op: config.Put, Kind: "plugins", ID: numberedID(n), Body: body}
	}
	g.apply(missing(1), g.put("services", 3, `"url":"%s/c"`, url), missing(3))
	g.wantOutcomes("/a", "/b")
	g.apply(g.put("route_backends", 2, `"route":1,"service":3`))
	g.wantOutcomes("/a", "503")
}

func TestExplainListsBackendsAndMirrors(t *testing.T) {
	g, _ := splitGateway(t)
	g.apply(g.put("route_backends", 2, `"route":1,"service":2,"weight":101`), g.put("route_mirrors", 3, `"route":1,"service":1,"percentage":2.5`))
	got, err := g.proxy.Explain(&explain.Request{Scheme: "http", Path: "/x"})
	if err != nil {
		t.Fatal(err)
	}
	one, two := &explain.EntityRef{ID: numberedID(1)}, &explain.EntityRef{ID: numberedID(2)}
	want := []any{
		[]explain.Backend{{ID: two.ID, Service: two, Weight: 101}, {ID: one.ID, Service: one, Weight: 100}},
		[]explain.Mirror{{ID: numberedID(3), Service: one, Percentage: 2.5}},
		two, "/b/x",
	}
	if diff := cmp.Diff(want, []any{got.Backends, got.Mirrors, got.Service, got.Upstream.Path}); diff != "" {
		t.Error(diff)
	}
}

func TestStreamBackends(t *testing.T) {
	g := newGateway(t, nil)
	g.serve(
		g.put("services", 1, `"url":"tcp://%s"`, pathServer(t)[len("http://"):]),
		g.put("routes", 1, `"protocols":["tcp"],"sources":[{"ip":"127.0.0.1"}]`),
		g.put("route_backends", 1, `"route":1,"service":1`), g.put("route_backends", 2, `"route":1`),
	)
	got := map[int]bool{}
	for range 50 {
		x := &pdk.Exchange{}
		x.Request.Scheme, x.Request.Peer = "tcp", netip.MustParseAddrPort("127.0.0.1:9")
		g.proxy.Stream(t.Context(), x, stubStreamClient{})
		got[x.Response.Status] = true
		x.Reset()
	}
	if diff := cmp.Diff(map[int]bool{200: true, 500: true}, got); diff != "" {
		t.Error(diff)
	}
}

// TestWeightsWithMatchCache has enough routes and requests to fill the match cache, which must not
// remember a backend.
func TestWeightsWithMatchCache(t *testing.T) {
	g, _ := splitGateway(t)
	changes := []config.Change{g.put("route_backends", 2, `"route":1,"service":2,"weight":300`)}
	for n := 2; n < 1100; n++ {
		changes = append(changes, g.put("routes", n, `"paths":["/other/%d"]`, n))
	}
	g.apply(changes...)
	const total = 100_000
	first, q := 0, router.Request{}
	q.Load(&pdk.Exchange{Request: pdk.Request{Method: "GET", Scheme: "http", Path: "/"}})
	for range total {
		route, ok := g.plans.Current().Match(nil, &q, &router.Match{})
		if !ok {
			t.Fatal("no route matches")
		}
		if route.Chain.Rules.PickBackend().Service.Entity.ID == numberedID(1) {
			first++
		}
	}
	if first < total*24/100 || first > total*26/100 { // 7 standard deviations
		t.Errorf("the backend with a quarter of the weight got %d of %d requests", first, total)
	}
}
