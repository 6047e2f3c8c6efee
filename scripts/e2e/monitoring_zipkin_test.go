package e2e

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"
)

// zipkinSpan holds the Zipkin span fields that the test checks.
type zipkinSpan struct {
	TraceID, ID, ParentID, Kind, Name string
	Timestamp, Duration               int64
	RemoteEndpoint                    struct {
		ServiceName string
		Port        int
	}
	Tags        map[string]string
	Annotations []struct {
		Timestamp int64
		Value     string
	}
}

// spansOf waits for a trace's request span, which is sent last, and returns the trace's spans by name.
func (c *collector) spansOf(t *testing.T, trace string) map[string]zipkinSpan {
	t.Helper()
	out := map[string]zipkinSpan{}
	eventually(t, waitTimeout, func() error {
		for _, body := range c.bodies() {
			var list []zipkinSpan
			if err := json.Unmarshal(body, &list); err != nil {
				return fmt.Errorf("%w: %s", err, body)
			}
			for _, s := range list {
				if s.TraceID == trace {
					out[s.Name] = s
				}
			}
		}
		if _, ok := out["GET"]; !ok {
			return fmt.Errorf("no span of the request among %v", out)
		}
		return nil
	})
	return out
}

// TestZipkin checks the spans of routed requests, including a retry after a dead target, and of
// requests without a route.
func TestZipkin(t *testing.T) {
	t.Parallel()
	zipkin := newCollector(t)
	c := newCluster(t, 1)
	n := c.nodes[0]
	up := newEcho(t, "up")

	c.must("POST", "/upstreams", form("name", "pool"), 201)
	for _, target := range []string{deadAddress(), up.address()} {
		c.must("POST", "/upstreams/pool/targets", form("target", target), 201)
	}
	c.must("POST", "/plugins", form("name", "zipkin", "config.http_endpoint", zipkin.url+"/api/v2/spans", "config.sample_ratio", "0",
		"config.static_tags[1].name", "zone", "config.static_tags[1].value", "eu", "config.http_response_header_for_traceid", "X-Trace"), 201)
	c.addService("traced", "http://pool", "/traced")

	const trace, caller = "0af7651916cd43dd8448eb211c80319c", "b7ad6b7169203331"
	n.awaitHeader("/traced", "X-Trace", strings.Repeat("b", 32), headers{"b3", strings.Repeat("b", 32) + "-" + caller + "-0"})
	var tried int
	for i := 0; tried < 2 && i < 20; i++ { // the balancer may pick either target first, so repeat until a retry happens
		id := fmt.Sprintf("%s%02x", trace[:30], i)
		r := n.get("/traced?q=1", headers{"traceparent", "00-" + id + "-" + caller + "-01", "Zipkin-Tags", "user = 7"})
		reported := r.echoed(t).Headers["Traceparent"]
		spans := zipkin.spansOf(t, id)
		request, proxy := spans["GET"], spans["GET (proxy)"]

		if tried = len(spans) - 2; tried < 1 || len(reported) != 1 || reported[0] != "00-"+id+"-"+proxy.ID+"-01" || r.header.Get("X-Trace") != id {
			t.Fatalf("%d tries; the upstream is told %q, the client %q, of %+v", tried, reported, r.header.Get("X-Trace"), spans)
		}
		if request.ParentID != caller || proxy.ParentID != request.ID ||
			request.Tags["user"] != "7" || request.Tags["zone"] != "eu" || request.Tags["http.status_code"] != "200" {
			t.Errorf("got %+v", spans)
		}
		if len(request.Annotations) != 2 || len(proxy.Annotations) != 6 || proxy.RemoteEndpoint.ServiceName != "traced" || proxy.Duration > request.Duration {
			t.Errorf("got %+v", spans)
		}
		for i, a := range proxy.Annotations {
			if a.Timestamp < request.Timestamp || i > 0 && a.Timestamp < proxy.Annotations[i-1].Timestamp {
				t.Errorf("%s comes too early: %+v", a.Value, proxy.Annotations)
			}
		}
		if first := spans["GET (balancer try 1)"]; tried == 2 && (first.Tags["error"] != "true" || first.Tags["http.status_code"] != "502") {
			t.Errorf("the failed try is %+v", first)
		}
	}

	if tried < 2 {
		t.Error("no request was tried twice")
	}

	n.must("GET", "/nowhere", nil, 404, headers{"b3", strings.Repeat("a", 32) + "-" + caller + "-1"})
	lost := zipkin.spansOf(t, strings.Repeat("a", 32))
	if len(lost) != 2 || lost["GET"].ID != caller || lost["GET"].Tags["http.status_code"] != "404" {
		t.Errorf("got %+v", lost)
	}
}
