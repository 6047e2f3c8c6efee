package proxy_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"net/netip"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// debugNode is a node of the X-Kong-Request-Debug-Output tree.
type debugNode struct {
	RequestID string               `json:"request_id"`
	Truncated bool                 `json:"truncated"`
	Total     float64              `json:"total_time"`
	Own       float64              `json:"total_time_without_upstream"`
	Child     map[string]debugNode `json:"child"`
}

func (m debugNode) at(path string) (debugNode, bool) {
	for name := range strings.SplitSeq(path, "/") {
		c, ok := m.Child[name]
		if !ok {
			return c, false
		}
		m = c
	}
	return m, true
}

// TestRequestDebug checks which clients get request debug output, and its contents.
func TestRequestDebug(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		seen := make(chan http.Header, 1)
		url := testServer(t, func(_ http.ResponseWriter, r *http.Request) {
			time.Sleep(20 * time.Millisecond)
			seen <- r.Header
		})

		const pluginID = "00000003-0000-4000-8000-000000000001"
		var log bytes.Buffer
		var more []*pdk.Plugin
		for i := range 20 {
			more = append(more, markerPlugin(fmt.Sprint("marker-", i), i+1, ""))
		}

		for _, on := range []bool{true, false} {
			g := newGateway(t, func(o *proxy.Options) {
				o.RequestDebug, o.DebugToken = on, "secret"
				o.Logger = hclog.New(&hclog.LoggerOptions{Output: &log})
			}, more...)
			serve := func(plugins int) {
				changes := []schema.Object{{"id": pluginID, "name": "correlation-id", "config": schema.Object{"header_name": "X-Id", "echo_downstream": true}}}
				for i := range plugins {
					id := fmt.Sprintf("00000003-0000-4000-8001-%012d", i)
					changes = append(changes, schema.Object{"id": id, "name": more[i].Name})
				}
				g.serve(append(g.changes("plugins", changes...),
					g.change("services", schema.Object{"id": serviceID, "url": url}),
					g.change("routes", schema.Object{"id": routeID, "paths": []any{"/"}, "service": schema.Object{"id": serviceID}}),
				)...)
			}

			serve(0)
			for _, tt := range []struct {
				client  string
				headers []string
				want    bool
			}{
				{"127.0.0.1", []string{"X-Kong-Request-Debug: *"}, true},
				{"::1", []string{"x-kong-request-debug: *"}, true},
				{"::ffff:127.0.0.9", []string{"X-Kong-Request-Debug: *"}, true},
				{"127.0.0.1", []string{"X-Kong-Request-Debug: 1"}, false},
				{"127.0.0.1", []string{"X-Kong-Request-Debug-Token: secret"}, false},
				{"127.0.0.1", nil, false},
				{"10.0.0.1", []string{"X-Kong-Request-Debug: *"}, false},
				{"10.0.0.1", []string{"X-Kong-Request-Debug: *", "X-Kong-Request-Debug-Token: secreT"}, false},
				{"10.0.0.1", []string{"X-Kong-Request-Debug: *", "X-Kong-Request-Debug-Token: secret", "X-Kong-Request-Debug-Log: true"}, true},
			} {
				log.Reset()
				output, header := g.debugRequest(tt.client, tt.headers)

				sent := receive(t, seen)
				for _, name := range []string{"X-Kong-Request-Debug", "X-Kong-Request-Debug-Token", "X-Kong-Request-Debug-Log"} {
					if sent.Get(name) != "" && on {
						t.Errorf("%v: the upstream got %s", tt, name)
					}
				}
				if (output != "") != (tt.want && on) {
					t.Errorf("on %v, %v: output %q", on, tt, output)
				}
				if output == "" {
					continue
				}

				var m debugNode
				if err := json.Unmarshal([]byte(output), &m); err != nil {
					t.Fatalf("%v: %s", err, output)
				}
				if id := header.Get("X-Kong-Request-Id"); m.RequestID != id {
					t.Errorf("request_id %q, want %q", m.RequestID, id)
				}

				for _, path := range []string{
					"rewrite", "access/router", "access/plugins/correlation-id/" + pluginID, "balancer",
					"header_filter/plugins/correlation-id/" + pluginID,
				} {
					if part, ok := m.at(path); !ok || part.Total > 1000 {
						t.Errorf("%v: no %s in %s", tt, path, output)
					}
				}
				if part, ok := m.at("upstream/time_to_first_byte"); !ok || part.Total < 20 {
					t.Errorf("the upstream took %v ms in %s", part.Total, output)
				}
				if access, _ := m.at("access"); !strings.Contains(output, `"total_time_without_upstream":`) || access.Total > m.Own {
					t.Errorf("the gateway took %v ms in %s", m.Own, output)
				}
				if logged := strings.Contains(log.String(), "[request-debug]: request_id="+m.RequestID) &&
					strings.Contains(log.String(), `streaming`); logged != (len(tt.headers) == 3) {
					t.Errorf("%v: logged %v: %s", tt, logged, log.String())
				}
			}

			if !on {
				continue
			}

			// Output too long for a header goes to the log, except for loopback clients, which have no
			// proxy in between.
			serve(len(more))
			ask := []string{"X-Kong-Request-Debug: *", "X-Kong-Request-Debug-Token: secret"}
			for client, truncated := range map[string]bool{"127.0.0.1": false, "10.0.0.1": true} {
				log.Reset()
				output, _ := g.debugRequest(client, ask)
				receive(t, seen)
				var m debugNode
				if err := json.Unmarshal([]byte(output), &m); err != nil || m.Truncated != truncated || truncated == strings.Contains(output, "router") {
					t.Errorf("%s: %v, %s", client, err, output)
				}
				if got := strings.Contains(log.String(), "[request-debug]"); got != truncated {
					t.Errorf("%s: logged %v", client, got)
				}
			}
		}
	})
}

// debugRequest sends a request from the given client address, and returns the debug output and all
// response headers.
func (g *gateway) debugRequest(client string, headers []string) (output string, header http.Header) {
	g.t.Helper()
	var x pdk.Exchange
	peer := netip.AddrPortFrom(netip.MustParseAddr(client), 4000)
	x.Request = pdk.Request{Method: "GET", Host: "h", RawPath: "/", Scheme: "http", Proto: 11, Peer: peer, Local: peer}
	for _, line := range headers {
		name, value, _ := strings.Cut(line, ": ")
		x.Request.Header.Add(name, value)
	}
	var r headerRecorder
	g.proxy.Serve(&x, &r)
	x.Reset()
	return r.header.Get("X-Kong-Request-Debug-Output"), r.header
}

// headerRecorder is a Responder that records the response headers.
type headerRecorder struct {
	stubResponder

	header http.Header
}

func (k *headerRecorder) Send(x *pdk.Exchange, filter func([]byte, bool) ([]byte, error)) error {
	k.header = http.Header{}
	for _, f := range x.Response.Header.Fields() {
		k.header.Add(strings.Clone(f.Name), strings.Clone(f.Value))
	}
	return k.stubResponder.Send(x, filter)
}
