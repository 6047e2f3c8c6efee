package proxy_test

import (
	"bufio"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// panickingPlugin returns a plugin whose retry policy panics on request, outside any plugin phase.
func panickingPlugin() *pdk.Plugin {
	type config struct{}
	return &pdk.Plugin{
		Name: "faulty", Priority: 1,
		Schema: &schema.Schema{Name: "faulty", Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}},
		Build: pdk.Build(func(pdk.Env, config) (pdk.Phases, error) {
			return pdk.Phases{Access: func(x *pdk.Exchange) error {
				if x.Request.Header.Has("X-Panic") {
					x.Retry = &pdk.RetryPolicy{Retries: 1, On: pdk.FaultStatus, Statuses: []int{200}, Allow: func() bool { panic("fault") }}
				}
				return nil
			}}, nil
		}),
	}
}

// TestPanicReleasesResources checks that a panic in the gateway affects only its own request, whose
// upstream counts and connection are released.
func TestPanicReleasesResources(t *testing.T) {
	closed := make(chan struct{}, 10)
	up := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = io.WriteString(w, "here") }))
	up.Config.ConnState = func(_ net.Conn, s http.ConnState) {
		if s == http.StateClosed {
			closed <- struct{}{}
		}
	}
	up.Start()
	defer up.Close()

	g := newGateway(t, nil, panickingPlugin())
	g.serveBalanced(nil, schema.Object{"limits": schema.Object{"max_connections": 1, "max_pending": 1, "pending_timeout": 5}},
		[]string{up.Listener.Addr().String()}, schema.Object{"name": "faulty"})

	nc, err := net.Dial("tcp", g.address)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = nc.Close() }()
	_ = nc.SetDeadline(time.Now().Add(testkit.Timeout))
	_, _ = io.WriteString(nc, "GET / HTTP/1.1\r\nHost: x\r\nX-Panic: now\r\n\r\n")
	if got, err := bufio.NewReader(nc).ReadByte(); err == nil {
		t.Errorf("the client got %q", got)
	}

	timer := time.NewTimer(testkit.Timeout)
	defer timer.Stop()
	select {
	case <-closed:
	case <-timer.C:
		t.Error("the upstream's connection is still open")
	}
	testkit.WaitFor(t, "nothing to be active", func() bool { return g.proxy.Counts.Active.Load() == 0 })

	for range 2 {
		if r := g.do("GET / HTTP/1.1\r\nHost: x\r\nConnection: close\r\n\r\n"); r.StatusCode != 200 || r.body != "here" {
			t.Errorf("another request gets %d %q", r.StatusCode, r.body)
		}
	}
}
