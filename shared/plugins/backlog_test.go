package plugins_test

import (
	"fmt"
	"io"
	"net"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// collectorConfigs has the plugins that wait for a collector's responses, with its URL as a verb.
var collectorConfigs = map[string]string{
	"http-log":      `"http_endpoint":%q`,
	"opentelemetry": `"traces_endpoint":%q`,
	"zipkin":        `"http_endpoint":%q,"sample_ratio":1`,
}

func TestBacklogIsSentConcurrently(t *testing.T) {
	for name, config := range collectorConfigs {
		t.Run(name, func(t *testing.T) {
			var connections atomic.Int32
			collector := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				_, _ = io.Copy(io.Discard, r.Body)
				time.Sleep(50 * time.Millisecond)
			}))
			collector.Config.ConnState = func(_ net.Conn, state http.ConnState) {
				if state == http.StateNew {
					connections.Add(1)
				}
			}
			collector.Start()
			t.Cleanup(collector.Close)

			config = fmt.Sprintf(config, collector.URL) + `,"queue":{"max_batch_size":1,"max_entries":20}`
			p := buildBundled(t, name, config, pdktest.Options{})
			testkit.WaitFor(t, "more connections", func() bool {
				for range 20 {
					x := p.NewExchange(pdktest.Request{})
					x.Trace.Begin(^pdk.Instrument(0), 1, x.Start)
					p.Phases.Log(x)
				}
				return connections.Load() > 4
			})
		})
	}
}

func TestBacklogObeysMaxSenders(t *testing.T) {
	for name, config := range collectorConfigs {
		t.Run(name, func(t *testing.T) {
			var active, received atomic.Int32
			collector := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
				if n := active.Add(1); n > 1 {
					t.Errorf("%d requests at a time, want 1", n)
				}
				_, _ = io.Copy(io.Discard, r.Body)
				time.Sleep(5 * time.Millisecond)
				active.Add(-1)
				received.Add(1)
			}))
			t.Cleanup(collector.Close)

			config = fmt.Sprintf(config, collector.URL) + `,"queue":{"max_batch_size":1,"max_entries":20,"max_senders":1}`
			p := buildBundled(t, name, config, pdktest.Options{})
			testkit.WaitFor(t, "20 requests", func() bool {
				for range 20 {
					x := p.NewExchange(pdktest.Request{})
					x.Trace.Begin(^pdk.Instrument(0), 1, x.Start)
					p.Phases.Log(x)
				}
				return received.Load() >= 20
			})
		})
	}
}
