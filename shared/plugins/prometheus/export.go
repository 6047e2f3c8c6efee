package prometheus

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/percpu"
)

// appendMetrics appends the node's series in the Prometheus text format.
func appendMetrics(node pdk.Node, b []byte) []byte {
	node.Each(func(_ string, state any) {
		if s, ok := state.(*seriesSet); ok {
			b = s.append(b)
		}
	})
	return b
}

// exportedRoute is a route with its labels formatted for export.
type exportedRoute struct {
	routeKey
	*routeMetrics
	// labels holds the formatted service and route labels, and workspaceLabel the workspace label.
	labels, workspaceLabel string
}

func (s *seriesSet) append(b []byte) []byte {
	pacer := new(percpu.Pacer)
	var all []exportedRoute
	for key, r := range s.routes.publish(&s.mu) {
		pacer.Pause()
		r.codes.publish(&s.mu)
		r.traffic.publish(&s.mu)
		labels := pdk.AppendLabel(pdk.AppendLabel(nil, "service", key.service), "route", key.route)
		all = append(all, exportedRoute{key, r, string(labels), string(pdk.AppendLabel([]byte{','}, "workspace", key.workspace)[1:])})
	}
	slices.SortFunc(all, paced(pacer, func(a, b exportedRoute) int {
		return cmp.Or(cmp.Compare(a.service, b.service), cmp.Compare(a.route, b.route), cmp.Compare(a.workspace, b.workspace))
	}))

	var requests, streams []exportedRoute
	for _, r := range all {
		pacer.Pause()
		if r.stream {
			streams = append(streams, r)
		} else {
			requests = append(requests, r)
		}
	}

	b = appendStatuses(b, pacer, requests, "kong_http_requests_total", "Requests by service, route, status, response source and consumer.")
	b = appendStatuses(b, pacer, streams, "kong_stream_sessions_total", "Streams by service, route, status and source.")
	b = appendBandwidth(b, pacer, all)
	b = appendLatency(b, pacer, all, "kong_kong_latency_ms", "Gateway latency before the upstream call, in milliseconds.",
		func(l *latencies) *histogram { return &l.kong })
	b = appendLatency(b, pacer, requests, "kong_upstream_latency_ms", "Upstream latency, in milliseconds.",
		func(l *latencies) *histogram { return &l.upstream })
	b = appendLatency(b, pacer, requests, "kong_request_latency_ms", "Milliseconds from the first byte of a request to the last one of the response.",
		func(l *latencies) *histogram { return &l.request })
	b = appendLatency(b, pacer, streams, "kong_session_duration_ms", "Milliseconds that streams were open.",
		func(l *latencies) *histogram { return &l.request })
	b = appendMCP(b, pacer, requests)
	b = s.appendSeriesUsage(s.appendModels(b))

	b = pdk.AppendMetric(b, "kong_nginx_metric_errors_total", "counter", "Measurements that were not counted because there are too many series.")
	b = append(b, "kong_nginx_metric_errors_total "...)
	return append(strconv.AppendUint(b, s.dropped.Load(), 10), '\n')
}

// appendSeriesUsage appends gauges for the current and the maximum number of series.
func (s *seriesSet) appendSeriesUsage(b []byte) []byte {
	const name = "sluice_dataplane_prometheus_series"
	s.mu.Lock()
	used, limit := s.series, s.max
	s.mu.Unlock()
	b = fmt.Appendf(pdk.AppendMetric(b, name, "gauge", "Series of the prometheus plugin, plus one per route."), "%s %d\n", name, used)
	return fmt.Appendf(pdk.AppendMetric(b, name+"_limit", "gauge", "Maximum series of the prometheus plugin."), "%s_limit %d\n", name, limit)
}

func sortedKeys[V any](m map[string]V, pacer *percpu.Pacer) []string {
	pacer.Pause()
	return slices.SortedFunc(maps.Keys(m), paced(pacer, cmp.Compare[string]))
}

// paced makes a sort pause now and then. Reading the clock takes longer than a comparison.
func paced[T any](pacer *percpu.Pacer, compare func(a, b T) int) func(a, b T) int {
	calls := 0
	return func(a, b T) int {
		calls++
		if calls%256 == 0 {
			pacer.Pause()
		}
		return compare(a, b)
	}
}

func appendStatuses(b []byte, pacer *percpu.Pacer, all []exportedRoute, name, help string) []byte {
	wroteHeader := false
	for _, r := range all {
		pacer.Pause()
		codes := r.codes.published()
		keys := slices.SortedFunc(maps.Keys(codes), paced(pacer, func(a, b codeKey) int {
			return cmp.Or(cmp.Compare(a.code, b.code), cmp.Compare(a.consumer, b.consumer))
		}))
		for _, key := range keys {
			pacer.Pause()
			if !wroteHeader {
				b = pdk.AppendMetric(b, name, "counter", help)
				wroteHeader = true
			}

			source := "kong"
			if key.upstream {
				source = "service"
			}
			b = append(append(append(b, name...), '{'), r.labels...)
			b = append(strconv.AppendInt(append(b, `,code="`...), int64(key.code), 10), '"')
			b = pdk.AppendLabel(b, "source", source)
			b = append(b, r.workspaceLabel...)
			if !r.stream || key.consumer != "" { // Kong's stream series have no such label
				b = pdk.AppendLabel(b, "consumer", key.consumer)
			}
			b = append(b, "} "...)
			b = append(strconv.AppendUint(b, codes[key].total(), 10), '\n')
		}
	}
	return b
}

func appendBandwidth(b []byte, pacer *percpu.Pacer, all []exportedRoute) []byte {
	wroteHeader := false
	for _, r := range all {
		byConsumer := r.traffic.published()
		for _, consumer := range sortedKeys(byConsumer, pacer) {
			pacer.Pause()
			if !wroteHeader {
				b = pdk.AppendMetric(b, "kong_bandwidth_bytes", "counter", "Bytes of requests (ingress) and responses (egress).")
				wroteHeader = true
			}
			t := byConsumer[consumer]
			for _, direction := range []struct {
				name string
				*counter
			}{{"egress", &t.out}, {"ingress", &t.in}} {
				b = append(append(b, "kong_bandwidth_bytes{"...), r.labels...)
				b = append(pdk.AppendLabel(b, "direction", direction.name), r.workspaceLabel...)
				b = append(pdk.AppendLabel(b, "consumer", consumer), "} "...)
				b = append(strconv.AppendUint(b, direction.total(), 10), '\n')
			}
		}
	}
	return b
}

func appendLatency(b []byte, pacer *percpu.Pacer, all []exportedRoute, name, help string, pick func(l *latencies) *histogram) []byte {
	wroteHeader := false
	for _, r := range all {
		pacer.Pause()
		l := r.latencies.Load()
		if l == nil {
			continue
		}
		if !wroteHeader {
			b = pdk.AppendMetric(b, name, "histogram", help)
			wroteHeader = true
		}
		b = appendHistogram(b, name, r.labels+r.workspaceLabel, pick(l))
	}
	return b
}

func appendHistogram(b []byte, name, labels string, h *histogram) []byte {
	buckets, sum := h.read(make([]uint64, 0, 32))
	count := uint64(0)
	line := func(suffix, le string, v uint64) {
		b = append(append(append(append(b, name...), suffix...), '{'), labels...)
		if le != "" {
			b = pdk.AppendLabel(b, "le", le)
		}
		b = append(strconv.AppendUint(append(b, "} "...), v, 10), '\n')
	}
	for i, n := range buckets {
		count += n
		le := "+Inf"
		if i < len(h.bounds) {
			le = strconv.FormatInt(h.bounds[i], 10)
		}
		line("_bucket", le, count)
	}
	line("_count", "", count)
	line("_sum", "", sum)
	return b
}
