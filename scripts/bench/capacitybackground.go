package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

func (t *trial) httpLog(ctx context.Context) (string, error) {
	collector := &mockServer{delay: 10 * time.Millisecond}
	plugin := `{"name":"http-log","config":{"http_endpoint":"` + t.serve(collector) + `"}}`
	return t.deliver(ctx, plugin, collector, 2000)
}

func (t *trial) traces(ctx context.Context) (string, error) {
	collector := &mockServer{delay: 50 * time.Millisecond}
	plugin := `{"name":"opentelemetry","config":{"traces_endpoint":"` + t.serve(collector) + `"}}`
	t.nodeSettings = []string{"--tracing_instrumentations", "all", "--tracing_sampling_rate", "1"}
	return t.deliver(ctx, plugin, collector, 5000)
}

// deliver counts what reaches a collector under load, and what is missing once the node has stopped.
func (t *trial) deliver(ctx context.Context, plugin string, collector *mockServer, rate float64) (string, error) {
	if err := t.startNode(ctx, t.withPlugins(plugin), http.StatusOK); err != nil {
		return "", err
	}

	began := time.Now()
	took, err := t.client.runRaw(ctx, 64, rate, t.length(15))
	if err != nil {
		return "", err
	}
	seconds := time.Since(began).Seconds()
	arrived := collector.entries.Load()
	sent := int64(len(took)) + 1 // with the request of startNode

	if err := t.measured[sluice].Stop(time.Minute); err != nil {
		return "", err
	}
	lost := sent - collector.entries.Load()
	return fmt.Sprintf("%.0f of %.0f a second arrive; %d of %d lost", float64(arrived)/seconds, float64(sent)/seconds, lost, sent), nil
}

func (t *trial) routeMetrics(ctx context.Context) (string, error) {
	const routes = 5000
	const plugin = `"plugins":[{"name":"prometheus","config":{"status_code_metrics":true,"latency_metrics":true,"bandwidth_metrics":true}}],`
	status := process.FreeAddress()
	t.nodeSettings = []string{"--status_listen", status}
	if err := t.startNode(ctx, t.declarativeConfig(plugin, routes, 1), http.StatusOK); err != nil {
		return "", err
	}

	t.client.row.routes = routes
	if err := sendEach(routes, 1, func(int) error { return t.client.send(ctx) }); err != nil {
		return "", err
	}

	request, err := newRequest(ctx, http.MethodGet, "http://"+status+"/metrics", "", nil)
	if err != nil {
		return "", err
	}
	response, err := client.Do(request)
	if err != nil {
		return "", err
	}
	text, err := io.ReadAll(response.Body)
	if err := errors.Join(err, response.Body.Close()); err != nil {
		return "", err
	}

	found := strings.Count(string(text), `kong_request_latency_ms_count{service="upstream",route="r`)
	return fmt.Sprintf("%d of %d routes have metrics; gzip: %t", found, routes, response.Uncompressed), nil
}

func (t *trial) idleNode(ctx context.Context) (string, error) {
	if err := t.startNode(ctx, t.declarativeConfig(keyAuthAndRateLimitPlugins, 1, 100_000), http.StatusUnauthorized); err != nil {
		return "", err
	}

	idle := load{pid: t.measured[sluice].PID()}
	// The node trims its heap some seconds after it has saved its configuration.
	idle.leadIn = func(ctx context.Context) error { return sleep(ctx, 10*time.Second) }
	// Go collects garbage every two minutes.
	idle.send = func(ctx context.Context, _ bool) (int64, error) { return 0, sleep(ctx, t.length(120)) }
	if err := idle.runSlice(ctx, true); err != nil {
		return "", err
	}
	return fmt.Sprintf("%.2f%% of a core", 100*idle.cpu.total.Seconds()/idle.elapsed.Seconds()), nil
}
