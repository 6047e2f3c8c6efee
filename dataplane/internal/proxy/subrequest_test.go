package proxy_test

import (
	"bufio"
	"bytes"
	"context"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

type callerConfig struct {
	URL             string
	Ignore, Rewrite bool
}

// callerPlugin posts the request's body and its headers named Call-* to one of the node's routes. It streams
// the response to the client, or ignores the result.
func callerPlugin() *pdk.Plugin {
	fields := schema.PluginConfig(schema.Field{Name: "url", Type: schema.String},
		schema.Field{Name: "ignore", Type: schema.Boolean}, schema.Field{Name: "rewrite", Type: schema.Boolean})
	return &pdk.Plugin{
		Name: "caller", Priority: 1, Schema: &schema.Schema{Name: "caller", Fields: []schema.Field{schema.ProtocolsHTTP(), fields}},
		Build: pdk.Build(func(_ pdk.Env, c callerConfig) (pdk.Phases, error) {
			if c.Rewrite {
				return pdk.Phases{Rewrite: c.call}, nil
			}
			return pdk.Phases{Access: c.call}, nil
		}),
	}
}

func (c callerConfig) call(x *pdk.Exchange) error {
	body, _ := x.BufferBody(1024)
	r, err := http.NewRequestWithContext(context.Background(), http.MethodPost, c.URL, bytes.NewReader(body))
	if err != nil {
		return err
	}
	for _, f := range x.Request.Header.Fields() {
		if name, ok := strings.CutPrefix(f.Name, "Call-"); ok {
			r.Header.Add(name, f.Value)
		}
	}
	if c.Ignore {
		_, _ = relay.OwnRoutes().DoFor(x, r)
		return nil
	}
	response, err := relay.OwnRoutes().Stream(x, r)
	if err != nil {
		return err
	}
	_ = x.ExitBody(response.StatusCode, "text/plain", nil)
	x.Response.Body = response.Body
	x.Response.ContentLength = -1
	return nil
}

// callingGateway serves upstream at /inner on route 1, which /outer on route 2 calls.
func callingGateway(t *testing.T, upstream http.HandlerFunc) *gateway {
	t.Helper()
	g := newGateway(t, func(o *proxy.Options) {
		o.TrustedIPs = []netip.Prefix{netip.MustParsePrefix("127.0.0.1/32")}
		o.RealIPHeader = "X-Real-IP"
	}, callerPlugin())
	g.serve(
		g.put("services", 1, `"url":%q`, testServer(t, upstream)), g.put("routes", 1, `"paths":["/inner"],"hosts":["example.com"],"service":1`),
		g.put("routes", 2, `"paths":["/outer"],"service":1`), g.put("plugins", 2, `"name":"caller","route":2,"config":{"url":"/inner/a?b=c"}`),
	)
	return g
}

func TestSubrequestRunsItsRoute(t *testing.T) {
	t.Parallel()
	g := callingGateway(t, func(w http.ResponseWriter, r *http.Request) {
		body, _ := io.ReadAll(r.Body)
		_, _ = fmt.Fprintf(w, "%s %s %s %s", r.RequestURI, body, r.Header.Get("X-Real-IP"), r.Header.Get("X-Forwarded-Proto"))
	})
	g.apply(
		g.put("consumers", 1, `"username":"a"`), g.put("keyauth_credentials", 1, `"key":"k","consumer":{"id":%q}`, numberedID(1)),
		g.put("plugins", 1, `"name":"key-auth"`),
		g.put("plugins", 3, `"name":"post-function","route":1,"config":{"body_filter":["ngx.arg[1] = ngx.arg[1]:upper()"]}`),
	)
	if r := g.get("/outer", "apikey: k", "Call-apikey: wrong"); r.StatusCode != 401 {
		t.Errorf("with a wrong key for the call: status %d, want 401", r.StatusCode)
	}
	r := g.do("POST /outer HTTP/1.1\r\nHost: example.com\r\napikey: k\r\nCall-apikey: k\r\nX-Forwarded-Proto: https\r\n" +
		"X-Real-IP: 192.0.2.1\r\nCall-X-Real-IP: 192.0.2.2\r\nContent-Length: 4\r\n\r\nbody")
	if want := "/A?B=C BODY 192.0.2.1 HTTPS"; r.body != want || r.err != nil {
		t.Errorf("got %d %q (%v), want %q", r.StatusCode, r.body, r.err, want)
	}
}

func TestSubrequestStreams(t *testing.T) {
	t.Parallel()
	abort := make(chan struct{})
	g := callingGateway(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.WriteString(w, "first\n")
		_ = http.NewResponseController(w).Flush()
		select {
		case <-abort:
			panic(http.ErrAbortHandler)
		case <-r.Context().Done():
		}
	})

	for _, upstreamAborts := range []bool{false, true} {
		conn := g.dialAndSend("GET /outer HTTP/1.1\r\nHost: example.com\r\n\r\n", testkit.Timeout)
		response, err := http.ReadResponse(bufio.NewReader(conn), nil)
		if err != nil {
			t.Fatal(err)
		}
		if line, err := bufio.NewReader(response.Body).ReadString('\n'); line != "first\n" {
			t.Errorf("got %q (%v), want the first line", line, err)
		}

		if upstreamAborts {
			close(abort)
			if _, err := io.ReadAll(response.Body); err == nil {
				t.Error("reading a truncated response: got no error")
			}
		}
		_ = conn.Close()
		awaitIdle(t, g)
	}
}

func TestDisconnectCancelsCalls(t *testing.T) {
	t.Parallel()
	for _, plugin := range []string{
		`"caller","config":{"url":"/inner","ignore":true}`,
		`"forward-auth","config":{"url":"http://SELF/inner","timeout":60000,"headers":{"Host":"example.com"}}`,
	} {
		arrived := make(chan struct{}, 2)
		g := callingGateway(t, func(_ http.ResponseWriter, r *http.Request) {
			arrived <- struct{}{}
			<-r.Context().Done()
		})
		g.apply(g.put("plugins", 2, `"route":2,"name":%s`, strings.Replace(plugin, "SELF", g.address, 1)))
		conn := g.dialAndSend("GET /outer HTTP/1.1\r\nHost: example.com\r\n\r\n", testkit.Timeout)
		testkit.WaitFor(t, "the call arrives", func() bool { return len(arrived) > 0 })
		_ = conn.Close()
		awaitIdle(t, g)
		if len(arrived) > 1 {
			t.Errorf("%s: the request was proxied after its call was canceled", plugin)
		}
	}
}
