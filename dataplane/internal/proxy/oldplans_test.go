package proxy_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"runtime"
	"slices"
	"strings"
	"testing"
	"weak"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// openStreamClient is a TCP stream that lasts until end is closed.
type openStreamClient struct {
	stubStreamClient

	joined, end chan struct{}
}

func (c openStreamClient) Join(*transport.Upgraded, transport.Timeouts) error {
	c.joined <- struct{}{}
	<-c.end
	return nil
}

func (g *gateway) serveStreamOnPort9(client openStreamClient) {
	x := &pdk.Exchange{}
	defer x.Reset()
	x.Request.Scheme = "tcp"
	x.Request.Peer = netip.MustParseAddrPort("192.0.2.1:9")
	x.Request.Local = x.Request.Peer
	x.Request.Port = 9
	g.proxy.Stream(g.t.Context(), x, client)
}

// An established stream of any kind keeps no replaced plan in memory. It is still revoked and logged.
func TestStreamsKeepNoOldPlan(t *testing.T) {
	logged := make(chan string, 100)
	witness := &pdk.Plugin{
		Name: "witness", Schema: &schema.Schema{Name: "witness", Fields: []schema.Field{schema.ProtocolsHTTPAndStream(), schema.PluginConfig()}},
		Build: pdk.Build(func(pdk.Env, struct{}) (pdk.Phases, error) {
			return pdk.Phases{Log: func(x *pdk.Exchange) {
				if x.View.ByKey(entity.Consumers, "username", "bob") == nil {
					t.Error("the log phase lacks the latest configuration")
				}
				if x.Consumer != nil && x.View.ByKey(entity.Consumers, "username", "alice") != x.Consumer {
					t.Error("the log phase lacks its own consumer, whose metrics would then stay for ever")
				}
				logged <- fmt.Sprint(x.Request.Scheme, " ", x.Request.Path, " ", x.Response.Status, " ", x.Ending.Reason)
			}}, nil
		}),
	}
	url := testServer(t, func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/tunnel":
			nc, _, _ := w.(http.Hijacker).Hijack()
			defer func() { _ = nc.Close() }()
			_, _ = io.WriteString(nc, "HTTP/1.1 101 OK\r\nUpgrade: websocket\r\nConnection: upgrade\r\n\r\n")
			_, _ = io.Copy(io.Discard, nc)
		case "/download":
			w.Header().Set("Content-Length", fmt.Sprint(1<<30))
			_, _ = w.Write(make([]byte, 1<<18))
			<-r.Context().Done()
		default:
			idleEvents(w, r)
		}
	})

	g := newGateway(t, nil, witness)
	revoke := g.serveWithKeys(
		g.put("services", 1, `"url":%q`, url),
		g.put("services", 2, `"url":%q`, strings.Replace(url, "http", "tcp", 1)),
		g.put("routes", 1, `"paths":["/"],"service":1,"response_buffering":false`),
		g.put("routes", 2, `"protocols":["tcp"],"destinations":[{"port":9}],"service":2`),
		g.put("plugins", 3, `"name":"witness","protocols":["http","tcp"]`),
	)

	var old []weak.Pointer[plan.Plan]
	edit := func() {
		old = append(old, weak.Make(g.plans.Current()))
		g.apply(g.put("plugins", 4, `"name":"prometheus","tags":["t%d"]`, len(old)))
	}

	requests := map[string]string{"/tunnel": "Connection: upgrade\r\nUpgrade: websocket\r\n", "/download": "", "/events": "Connection: close\r\n"}
	var open []net.Conn
	for path, header := range requests {
		edit()
		nc := g.dialAndSend("GET "+path+"?apikey=revoked HTTP/1.1\r\nHost: a\r\n"+header+"\r\n", testkit.Timeout)
		t.Cleanup(func() { _ = nc.Close() })
		if _, err := nc.Read(make([]byte, 1)); err != nil {
			t.Fatalf("%s: %v", path, err)
		}
		open = append(open, nc)
	}

	edit()
	tcp := openStreamClient{joined: make(chan struct{}, 1), end: make(chan struct{})}
	go g.serveStreamOnPort9(tcp)
	testkit.WaitFor(t, "the TCP stream to open", func() bool { return len(tcp.joined) > 0 })

	edit()
	testkit.WaitFor(t, "the old plans to be collected", func() bool {
		runtime.GC()
		return !slices.ContainsFunc(old, func(p weak.Pointer[plan.Plan]) bool { return p.Value() != nil })
	})
	if len(logged) > 0 {
		t.Fatalf("ended early: %s", <-logged)
	}

	g.apply(g.put("consumers", 11, `"username":"bob"`))
	revoke()
	close(tcp.end)
	for _, nc := range open {
		if _, err := io.Copy(io.Discard, nc); err != nil && !strings.Contains(err.Error(), "reset") {
			t.Errorf("a revoked stream did not end: %v", err)
		}
	}
	testkit.WaitFor(t, "each stream to be logged", func() bool { return len(logged) == len(requests)+1 })
}
