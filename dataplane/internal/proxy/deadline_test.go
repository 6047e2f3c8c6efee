package proxy_test

import (
	"errors"
	"io"
	"net"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// stallingServer speaks HTTP/1 and h2c. It never responds to /headers, and never ends the body of /body.
func stallingServer(t *testing.T) (address string) {
	t.Helper()
	return strings.TrimPrefix(bothProtocolsServer(t, func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if r.URL.Path == "/body" {
			_, _ = io.WriteString(w, "part")
			_ = http.NewResponseController(w).Flush()
		}
		<-r.Context().Done()
	}), "http://")
}

// TestRouteTimeouts stalls each step of a request. The services' own timeouts are a minute, and the
// client gives up after testkit.Timeout.
func TestRouteTimeouts(t *testing.T) {
	t.Parallel()
	address := stallingServer(t)
	silent, err := net.Listen("tcp", "127.0.0.1:0") // never completes a TLS handshake
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = silent.Close() })

	const partialUpload = "POST /headers HTTP/1.1\r\nHost: a\r\nContent-Length: 9\r\n\r\npart"
	for _, field := range []string{"request_timeout", "try_timeout"} {
		for _, c := range []struct{ name, url, route, request string }{
			{"connect", "https://" + silent.Addr().String(), "", "GET / HTTP/1.1\r\nHost: a\r\n\r\n"},
			{"connect over HTTP/2", "grpcs://" + silent.Addr().String(), "", "GET / HTTP/1.1\r\nHost: a\r\n\r\n"},
			{"headers", "http://" + address, "", "GET /headers HTTP/1.1\r\nHost: a\r\n\r\n"},
			{"headers over HTTP/2", "grpc://" + address, "", "GET /headers HTTP/1.1\r\nHost: a\r\n\r\n"},
			{"body", "http://" + address, "", "GET /body HTTP/1.1\r\nHost: a\r\n\r\n"},
			{"body over HTTP/2", "grpc://" + address, "", "GET /body HTTP/1.1\r\nHost: a\r\n\r\n"},
			{"streamed upload", "http://" + address, `,"request_buffering":false`, partialUpload},
			{"buffered upload", "http://" + address, "", partialUpload},
		} {
			if field == "try_timeout" && c.name == "buffered upload" {
				continue // the try starts after it
			}

			t.Run(field+"/"+c.name, func(t *testing.T) {
				t.Parallel()
				g := newGateway(t, nil)
				g.serve(g.put("services", 1, `"url":%q,"retries":1`, c.url), g.put("routes", 1, `"paths":["/"],"service":1,%q:100%s`, field, c.route))

				r := g.do(c.request)
				truncated := strings.HasPrefix(c.name, "body") && r.StatusCode == http.StatusOK && errors.Is(r.err, io.ErrUnexpectedEOF)
				if r.StatusCode != http.StatusGatewayTimeout && !truncated {
					t.Errorf("got %s with %q and error %v", r.Status, r.body, r.err)
				}
			})
		}
	}
}

func TestTryTimeoutIsRetriedOnlyByThePlugin(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var tries atomic.Int32
		url := testServer(t, func(_ http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/never" || tries.Add(1) == 1 {
				<-r.Context().Done()
			}
		})
		g := newGateway(t, nil)
		g.serve(g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1,"try_timeout":500`))
		if r := g.get("/"); r.StatusCode != http.StatusGatewayTimeout || tries.Load() > 1 {
			t.Errorf("without the plugin: got %s after %d tries, want 504 after one", r.Status, tries.Load())
		}
		tries.Store(0)
		g = newGateway(t, nil)
		g.serve(
			g.put("plugins", 1, `"name":"retry","config":{"budget_percent":100,"backoff":0}`),
			g.put("services", 1, `"url":%q,"retries":30000`, url),
			g.put("routes", 1, `"paths":["/"],"service":1,"try_timeout":100`),
			g.put("routes", 2, `"paths":["/never"],"strip_path":false,"service":1,"try_timeout":50,"request_timeout":200`),
		)
		if r := g.get("/"); r.StatusCode != http.StatusOK || tries.Load() < 2 {
			t.Errorf("got %s after %d tries, want 200 from a retry", r.Status, tries.Load())
		}
		if r := g.get("/never"); r.StatusCode != http.StatusGatewayTimeout {
			t.Errorf("got %s, want 504", r.Status)
		}
	})
}

func TestTimeoutsKeepUpstreamConnections(t *testing.T) {
	g := newGateway(t, nil)
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) { _, _ = io.WriteString(w, r.RemoteAddr) })
	g.serve(g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"paths":["/"],"service":1,"try_timeout":30000,"request_timeout":60000`))
	testkit.WaitFor(t, "two requests to share a connection", func() bool {
		first, second := g.get("/"), g.get("/")
		return first.StatusCode == http.StatusOK && first.body == second.body
	})
}

func TestGRPCStatusOfTimeoutsAndFailedShares(t *testing.T) {
	g := newGatewayOn(t, h2cListener, nil)
	g.serve(
		g.put("services", 1, `"url":"grpc://%s"`, stallingServer(t)),
		g.put("routes", 1, `"protocols":["grpc"],"paths":["/headers"],"service":1,"request_timeout":50`),
		g.put("routes", 2, `"protocols":["grpc"],"paths":["/none"]`), g.put("route_backends", 1, `"route":2`),
	)
	for path, want := range map[string]string{"/headers": "4", "/none": "14"} {
		r := getOverH2C(t, "http://"+g.address+path, http.Header{"Content-Type": {"application/grpc"}})
		if got := r.Header.Get("Grpc-Status"); got != want {
			t.Errorf("%s: got status %q, want %s", path, got, want)
		}
		_ = r.Body.Close()
	}
}

func TestTimeoutsOfHedgedRequests(t *testing.T) {
	t.Parallel()
	g := newGateway(t, nil)
	targets := []string{stallingServer(t), stallingServer(t)}
	for _, field := range []string{"request_timeout", "try_timeout"} {
		g.serveBalanced(schema.Object{"read_timeout": 60000}, nil, targets, retryPlugin(schema.Object{"hedge_after": 10, "retries": 1}))
		g.apply(g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}, field: 100}))
		if r := g.get("/headers"); r.StatusCode != http.StatusGatewayTimeout {
			t.Errorf("%s: got %s, want 504", field, r.Status)
		}
		if r := g.get("/body"); r.StatusCode != http.StatusGatewayTimeout && !errors.Is(r.err, io.ErrUnexpectedEOF) {
			t.Errorf("%s: got %s and error %v, want an aborted response", field, r.Status, r.err)
		}
	}
}
