package proxy_test

import (
	"fmt"
	"io"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// serveGraphQL serves a balanced service that wants a token for introspection, and echoes other requests.
func (g *gateway) serveGraphQL(t *testing.T) {
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		switch {
		case r.Header.Get("Authorization") == "expired":
			w.Header().Set("WWW-Authenticate", "Bearer")
			w.WriteHeader(http.StatusUnauthorized)
		case !strings.Contains(string(body), "__schema"):
			_, _ = fmt.Fprintf(w, "%s %s %s", r.Method, r.RequestURI, body)
		case r.RequestURI == "/graphql" && r.Header.Get("Authorization") == "t" && r.Header.Get("Cookie") == "":
			_, _ = io.WriteString(w, `{"data":{"__schema":{"queryType":{"name":"Query"},"types":[{"name":"Query","fields":[{"name":"a"}]}]}}}`)
		}
	})
	g.serve(g.put("upstreams", 1, `"name":"pool"`),
		g.change("targets", schema.Object{"target": strings.TrimPrefix(url, "http://"), "upstream": schema.Object{"id": numberedID(1)}}),
		g.put("services", 1, `"url":"http://pool/graphql"`), g.put("routes", 1, `"paths":["/api"],"service":1`),
		g.put("plugins", 1, `"name":"degraphql"`),
		g.put("degraphql_routes", 1,
			`"service":1,"uri":"/a/:s","methods":["GET","POST"],"query":"query($s:ID $n:Int $l:[Float]! $b:Boolean $query:In){a(n:$n)}"`),
		g.put("degraphql_routes", 2, `"service":1,"uri":"/a/me","query":"{me}"`))
}

func TestDegraphql(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveGraphQL(t)
	g.apply(g.put("plugins", 2, `"name":"proxy-cache","config":{"strategy":"memory","request_method":["POST"],"content_type":["text/plain; charset=utf-8"]}`))
	for _, c := range []struct{ line, media, body, want string }{
		{"GET /api/a/me?query=x&Variables=y&key=k", "", "", `POST /graphql?key=k {"query":"{me}","variables":{}}`},
		{"GET /api/a/%22%7D%2F%2541?s=other", "", "", `{"s":"\"}/%41"}`},
		{"GET /api/a/1?n=2&l=1.5&l=3&b=false&z=1", "", "", `{"b":false,"l":[1.5,3],"n":2,"s":"1"}`},
		{"GET /api/a/1?l=[1]&query=%7B%22a%22:1%7D", "", "", `{"l":[1],"query":{"a":1},"s":"1"}`},
		{"GET /api/a/1?l=[1]&query=RED", "", "", `"query":"RED"`},
		{"POST /api/a/1", "json", `{"n":3,"s":"other","z":1}`, `{"n":3,"s":"1"}`},
		{"POST /api/a/1", "x-www-form-urlencoded", "n=4", `{"n":4,"s":"1"}`},
		{"POST /api/a/1", "xml", "{}", "expected a form"},
		{"GET /api/a/1?n=1)", "", "", "n must be of type Int"},
		{"GET /api/a/1?n=1&n=2", "", "", "n must be of type Int"},
		{"GET /api/a/1?l=NaN", "", "", "l must be of type [Float]!"},
		{"PUT /api/a/1", "", "", "Not Found"},
		{"POST /api", "json", `{"query":"{a}"}`, "Not Found"},
	} {
		r := g.do(fmt.Sprintf("%s HTTP/1.1\r\nHost: a\r\nContent-Type: application/%s\r\nContent-Length: %d\r\n\r\n%s", c.line, c.media, len(c.body), c.body))
		if !strings.Contains(r.body, c.want) {
			t.Errorf("%s: got %s, want %s", c.line, r.body, c.want)
		}
	}
}

func TestDegraphqlCachesOnlyEqualQueries(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveGraphQL(t)
	g.apply(g.put("plugins", 2,
		`"name":"proxy-cache","config":{"strategy":"memory","request_method":["POST"],"vary_query_params":["z"],"content_type":["text/plain; charset=utf-8"]}`))
	for i, c := range []struct{ operation, n, want string }{
		{"query", "1", "Miss"}, {"query", "1", "Hit"}, {"query", "2", "Miss"}, {"query other", "2", "Miss"}, {"mutation", "2", "Bypass"},
	} {
		// The new route wins, also within one second.
		g.apply(g.put("degraphql_routes", 3+i, `"service":1,"uri":"/b","query":"`+c.operation+`($n:Int){a(n:$n)}"`))
		if got := g.get("/api/b?n=" + c.n).Header.Get("X-Cache-Status"); got != c.want {
			t.Errorf("%+v: got %s", c, got)
		}
	}
	g.apply(g.put("plugins", 2,
		`"name":"proxy-cache","ordering":{"before":{"access":["degraphql"]}},"config":{"strategy":"memory","content_type":["text/plain; charset=utf-8"]}`))
	if got := g.get("/api/b").Header.Get("X-Cache-Status"); got != "Bypass" {
		t.Errorf("a mutation behind the cache: got %s, want Bypass", got)
	}
}

func TestGraphQLClientsCanRetry(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveGraphQL(t)
	g.apply(g.put("plugins", 1, `"name":"graphql-rate-limiting-advanced","config":{"limit":[10],"window_size":[60],"sync_rate":-1}`))
	for _, c := range []struct{ arguments, token, want string }{
		{"query={a}", "expired", "401 Bearer"},
		{"query={a}", "t", "200"},
		{`extensions={"persistedQuery":{"sha256Hash":"0"}}`, "t", `400 {"errors":[{"message":"PersistedQueryNotSupported"`},
	} {
		r := g.get("/api?"+c.arguments, "Authorization: "+c.token)
		if got := fmt.Sprint(r.StatusCode, " ", r.Header.Get("WWW-Authenticate"), r.body); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}

func TestGraphQLCostLimit(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveGraphQL(t)
	g.apply(g.put("graphql_ratelimiting_cost_decorations", 1, `"type_path":"Query.a","add_arguments":["n"]`),
		g.put("plugins", 2,
			`"name":"graphql-rate-limiting-advanced","config":{"limit":[10],"window_size":[315360000],"sync_rate":-1,"max_cost":8,"score_factor":0.01}`))
	for _, c := range [][2]string{{"698", "200 7 3"}, {"799", "403 9 "}, {"-1", "400  "}, {"300", "429 4 3"}, {"200", "200 3 0"}, {"0", "429 1 0"}} {
		r := g.get("/api/a/1?n="+c[0], "Authorization: t", "Cookie: c")
		if got := fmt.Sprint(r.StatusCode, " ", r.Header.Get("X-Gql-Query-Cost"), " ", r.Header.Get("RateLimit-Remaining")); got != c[1] {
			t.Errorf("n=%s: got %q and %s, want %q", c[0], got, r.body, c[1])
		}
	}
	g.apply(g.put("services", 1, `"url":"http://pool/other"`))
	g.wantStatus("/api/a/1", 400) // the default of n is unknown
}

func TestGraphQLSchemaRefreshesInTheBackground(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		g := newGateway(t, nil)
		var introspections atomic.Int32
		url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
			_, _ = io.Copy(io.Discard, r.Body)
			if r.Method == http.MethodPost {
				time.Sleep(time.Second)
				_, _ = fmt.Fprintf(w, `{"data":{"__schema":{"queryType":{"name":"Query"},"types":[
					{"name":"Query","fields":[{"name":"a","args":[{"name":"n","defaultValue":"%d"}]}]}]}}}`, introspections.Add(1))
			}
		})
		g.serve(g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1`),
			g.put("graphql_ratelimiting_cost_decorations", 1, `"type_path":"Query.a","add_arguments":["n"]`),
			g.put("plugins", 1, `"name":"graphql-rate-limiting-advanced","config":{"limit":[99],"window_size":[60],"sync_rate":-1}`))
		for i, want := range []string{"3", "3", "4"} {
			if got := g.get("/?query={a}").Header.Get("X-Gql-Query-Cost"); got != want {
				t.Errorf("request %d costs %q, want %s", i, got, want)
			}
			time.Sleep(2 * time.Minute)
		}
	})
}

func TestIntrospectionLeavesTargetsHealthy(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveGraphQL(t)
	g.apply(g.put("upstreams", 1, `"name":"pool","healthchecks":{"passive":{"unhealthy":{"http_statuses":[401],"http_failures":1}}}`),
		g.put("plugins", 1, `"name":"graphql-rate-limiting-advanced","config":{"limit":[10],"window_size":[60],"sync_rate":-1}`))
	g.apply(g.put("graphql_ratelimiting_cost_decorations", 1, `"type_path":"Query.a","add_arguments":["n"]`))
	g.wantStatus("/api?query={a}", 400, "Authorization: expired")
	g.wantStatus("/api?query={a}", 200, "Authorization: t")
}

func TestGraphQLClientsWithoutIntrospection(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	g.serveGraphQL(t)
	const limiter = `"name":"graphql-rate-limiting-advanced","config":{"limit":[30],"window_size":[315360000],"sync_rate":-1,"max_cost":25%s}`
	g.apply(g.put("graphql_ratelimiting_cost_decorations", 1, `"type_path":"Any.a","add_arguments":["n"]`), g.put("plugins", 1, limiter, ""))

	const (
		json    = "Content-Type: application/json"
		page    = "Accept: text/html,*/*;q=0.8"
		upgrade = "Connection: upgrade\r\nUpgrade: websocket"
	)
	g.wantStatus("/api", 400, upgrade)

	g.apply(g.put("plugins", 1, limiter, `,"websocket_cost":5`))
	for _, c := range []struct{ line, header, body, want string }{
		{
			"POST /api", json, `{"id":"Q","query":"{a(n:8)}","variables":{"v":9007199254740993}}`,
			`200 10 POST /graphql {"query":"{a(n:8)}","variables":{"v":9007199254740993}}`,
		},
		{"POST /api", json, `{"id":"Q"}`, `400  {"errors":[`},
		{"GET /api", page, "", "200 1 GET"},
		{"GET /api/stored/1", page, "", "400"},
		{"GET /api?hash=1", page, "", "400"},
		{"GET /api", upgrade, "", "200 5 GET"},
		{"GET /api?query={a}", upgrade, "", "400"},
		{"POST /api", upgrade, `{"query":"{a}"}`, "400"},
		{"GET /api?query={a(n:24)}", page, "", `403 26 {"errors":[{"extensions":{"code":"MAX_COST_EXCEEDED"}`},
		{"GET /api?query={a(n:20)}", page, "", `429 22 {"errors":[{"extensions":{"code":"RATE_LIMITED"}`},
	} {
		r := g.do(fmt.Sprintf("%s HTTP/1.1\r\nHost: a\r\n%s\r\nContent-Length: %d\r\n\r\n%s", c.line, c.header, len(c.body), c.body))
		if got := fmt.Sprint(r.StatusCode, " ", r.Header.Get("X-Gql-Query-Cost"), " ", r.body); !strings.HasPrefix(got, c.want) {
			t.Errorf("%+v: got %s", c, got)
		}
	}
}
