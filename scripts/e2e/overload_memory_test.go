package e2e

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
)

// getConcurrently sends count GET requests from concurrent clients. Each response must have one of the given
// statuses.
func getConcurrently(t *testing.T, clients, count int, padding string, url func(i int64) string, statuses ...int) {
	t.Helper()
	pool := &http.Transport{MaxIdleConnsPerHost: clients}
	defer pool.CloseIdleConnections()
	var next atomic.Int64
	var running sync.WaitGroup
	for range clients {
		running.Go(func() {
			for i := next.Add(1); i <= int64(count); i = next.Add(1) {
				request, _ := http.NewRequestWithContext(t.Context(), http.MethodGet, url(i), nil)
				request.Header.Set("X-Padding", padding)
				r, err := pool.RoundTrip(request)
				if err == nil {
					_, _ = io.Copy(io.Discard, r.Body) // the node may abort a response when it is over its buffer budget
					if _ = r.Body.Close(); !slices.Contains(statuses, r.StatusCode) {
						err = fmt.Errorf("got %s", r.Status)
					}
				}
				if err != nil {
					t.Errorf("GET %s: %v", url(i), err)
					return
				}
			}
		})
	}
	running.Wait()
}

// The node stays within its memory limit when it buffers bodies while its log queues and response cache
// are already full.
func TestOverloadByQueuesAndCache(t *testing.T) {
	parallelUnlessFullOverload(t)
	if runtime.GOOS != "linux" {
		t.Skip("needs /proc")
	}

	// Fill four log queues with 7 KB entries, well past their combined limit of 51 MiB.
	entries, cached, transformed, cacheSize := 10_000, 70, 30, ""
	if fullOverloadEnabled() {
		entries, cached, transformed, cacheSize = 40_000, 400, 240, "300m"
	}

	text := strings.Repeat("x", 4<<20)
	hung, release := context.WithCancel(t.Context())
	var logged atomic.Int64
	up := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		switch r.URL.Path {
		case "/hung":
			<-hung.Done()
		case "/healthy":
			logged.Add(1)
		default:
			size, _ := strconv.Atoi(r.URL.Query().Get("size"))
			w.Header().Set("Content-Type", "application/json")
			for _, part := range []string{`{"text":"`, text[:size], `"}`} {
				_, _ = io.WriteString(w, part)
			}
		}
	}))
	t.Cleanup(up.Close)
	defer release()

	o := newOverloadCluster(t, func(n *node) {
		if cacheSize != "" {
			n.args = append(n.args, "--mem_cache_size", cacheSize)
		}
	})

	plugins := map[string]object{
		"cache":     {"name": "proxy-cache", "config": object{"strategy": "memory", "content_type": []string{"application/json"}}},
		"transform": {"name": "response-transformer", "config": object{"add": object{"json": []string{"b:1"}}}},
		"logged":    {"name": "http-log", "config": object{"http_endpoint": up.URL + "/healthy"}},
	}
	for i := range 4 {
		plugins[fmt.Sprint("log", i)] = object{"name": "http-log", "config": object{"http_endpoint": fmt.Sprint(up.URL, "/hung?", i)}}
	}
	for name, plugin := range plugins {
		o.addService(name, up.URL, "/"+name)
		o.must("POST", "/routes/"+name+"/plugins", plugin, 201)
	}
	o.addService("last", up.URL, "/last")
	n, padding := o.node, strings.Repeat("a", 5000)

	ctx, end := context.WithCancel(t.Context())
	var probing sync.WaitGroup
	probing.Go(func() { o.probeUntilDone(ctx, t) })
	getConcurrently(t, 8, entries, padding, func(i int64) string { return fmt.Sprint(n.base, "/log", i%4) }, 200)
	getConcurrently(t, 4, 100, padding, func(int64) string { return n.base + "/logged" }, 200)
	getConcurrently(t, 4, cached, "", func(i int64) string { return fmt.Sprint(n.base, "/cache?size=1048576&i=", i) }, 200)
	getConcurrently(t, transformed/4, transformed, "", func(int64) string { return fmt.Sprint(n.base, "/transform?size=", len(text)) }, 200, 503)
	end()
	probing.Wait()

	used, limit := o.metric(t, "sluice_dataplane_log_queues_used_bytes"), o.metric(t, "sluice_dataplane_log_queues_limit_bytes")
	dropped := metricValue(t, n, "sluice_dataplane_log_entries_total", "result", "dropped")
	if used == 0 || used > limit || dropped == 0 {
		t.Errorf("the queues hold %d of %d bytes, and dropped %v entries", used, limit, dropped)
	}

	eventually(t, waitTimeout, func() error {
		if got := logged.Load(); got != 100 {
			return fmt.Errorf("the healthy collector got %d of 100 entries", got)
		}
		return n.try("GET", fmt.Sprint("/transform?size=", len(text)), nil).checkStatus(200)
	}, n.program)

	highest, err := o.procStatus("VmHWM:")
	if err != nil || highest >= overloadMemoryLimit {
		t.Errorf("peak RSS is %d MiB (%v), want less than %d MiB", highest>>20, err, overloadMemoryLimit>>20)
	}
	t.Logf("peak RSS: %d MiB", highest>>20)
}
