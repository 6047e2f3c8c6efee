// Package procmetrics renders the metrics that every Sluice process has: Go runtime metrics, process
// metrics, the number of dropped log lines and the health of dependencies. It uses the metric names of the
// Prometheus Go client, but does not import that large library.
package procmetrics

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"strconv"
	"time"

	"github.com/sluice-gateway/sluice/shared/logging"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/retry"
)

const gauge, counter = "gauge", "counter"

// runtimeMetrics lists the Go runtime metrics. Each is the sum of its sources in package
// runtime/metrics, which can be read without stopping the world.
var runtimeMetrics = []struct {
	name, kind, help string
	sources          []string
}{
	{"go_goroutines", gauge, "Goroutines that currently exist.", []string{"/sched/goroutines:goroutines"}},
	{"go_threads", gauge, "Operating system threads of the Go runtime.", []string{"/sched/threads/total:threads"}},
	{"go_sched_gomaxprocs_threads", gauge, "The current GOMAXPROCS.", []string{"/sched/gomaxprocs:threads"}},
	{"go_gc_gogc_percent", gauge, "The current GOGC.", []string{"/gc/gogc:percent"}},
	{"go_gc_gomemlimit_bytes", gauge, "The current GOMEMLIMIT.", []string{"/gc/gomemlimit:bytes"}},
	{"go_cpu_classes_gc_total_cpu_seconds_total", counter, "Estimated CPU time spent in garbage collection.", []string{"/cpu/classes/gc/total:cpu-seconds"}},
	{"go_memstats_alloc_bytes", gauge, "Heap bytes allocated and not yet freed.", []string{heapObjectsMetric}},
	{"go_memstats_alloc_bytes_total", counter, "Heap bytes allocated, including freed ones.", []string{"/gc/heap/allocs:bytes"}},
	{"go_memstats_mallocs_total", counter, "Heap objects allocated.", []string{"/gc/heap/allocs:objects", tinyAllocsMetric}},
	{"go_memstats_frees_total", counter, "Heap objects freed.", []string{"/gc/heap/frees:objects", tinyAllocsMetric}},
	{"go_memstats_heap_alloc_bytes", gauge, "Heap bytes allocated and not yet freed.", []string{heapObjectsMetric}},
	{"go_memstats_heap_inuse_bytes", gauge, "Heap bytes in spans that are in use.", []string{heapObjectsMetric, heapUnusedMetric}},
	{"go_memstats_heap_idle_bytes", gauge, "Heap bytes waiting to be used.", []string{heapFreeMetric, heapReleasedMetric}},
	{"go_memstats_heap_released_bytes", gauge, "Heap bytes returned to the operating system.", []string{heapReleasedMetric}},
	{
		"go_memstats_heap_sys_bytes", gauge, "Heap bytes obtained from the operating system.",
		[]string{heapObjectsMetric, heapUnusedMetric, heapFreeMetric, heapReleasedMetric},
	},
	{"go_memstats_heap_objects", gauge, "Heap objects allocated and not yet freed.", []string{"/gc/heap/objects:objects"}},
	{"go_memstats_stack_inuse_bytes", gauge, "Bytes of goroutine stacks.", []string{"/memory/classes/heap/stacks:bytes"}},
	{"go_memstats_next_gc_bytes", gauge, "Heap size at which the next garbage collection should end.", []string{"/gc/heap/goal:bytes"}},
	{"go_memstats_sys_bytes", gauge, "Bytes obtained from the operating system.", []string{"/memory/classes/total:bytes"}},
}

const (
	heapObjectsMetric  = "/memory/classes/heap/objects:bytes"
	heapUnusedMetric   = "/memory/classes/heap/unused:bytes"
	heapFreeMetric     = "/memory/classes/heap/free:bytes"
	heapReleasedMetric = "/memory/classes/heap/released:bytes"
	tinyAllocsMetric   = "/gc/heap/tiny/allocs:objects"
)

// Append appends the metrics to b in the Prometheus text format.
func Append(b []byte) []byte {
	const dropped = "sluice_log_lines_dropped_total"
	access, errorLog := logging.Dropped()
	b = pdk.AppendMetric(b, dropped, counter, "Log lines dropped because their destination was slow, full or closed.")
	b = appendSample(b, dropped+`{log="access"}`, float64(access))
	b = appendSample(b, dropped+`{log="error"}`, float64(errorLog))
	return appendProcess(appendGC(appendRuntime(appendDependencies(b))))
}

func appendDependencies(b []byte) []byte {
	const name = "sluice_dependency_up"
	for i, s := range retry.Statuses() {
		if i == 0 {
			b = pdk.AppendMetric(b, name, gauge, "Whether the last call to a dependency succeeded.")
		}
		b = pdk.AppendLabel(append(b, name+"{"...), "kind", s.Kind)
		b = pdk.AppendLabel(b, "name", s.Name)
		if s.Up {
			b = append(b, "} 1\n"...)
		} else {
			b = append(b, "} 0\n"...)
		}
	}
	return b
}

func appendRuntime(b []byte) []byte {
	b = pdk.AppendMetric(b, "go_info", gauge, "Version of Go.")
	b = append(pdk.AppendLabel(append(b, "go_info{"...), "version", runtime.Version()), "} 1\n"...)
	var samples []metrics.Sample
	for _, m := range runtimeMetrics {
		for _, source := range m.sources {
			samples = append(samples, metrics.Sample{Name: source})
		}
	}
	metrics.Read(samples)
	for _, m := range runtimeMetrics {
		sum := 0.0
		for _, s := range samples[:len(m.sources)] {
			if kind := s.Value.Kind(); kind == metrics.KindUint64 {
				sum += float64(s.Value.Uint64())
			} else if kind == metrics.KindFloat64 {
				sum += s.Value.Float64()
			}
		}
		samples = samples[len(m.sources):]
		b = appendMetric(b, m.name, m.kind, m.help, sum)
	}
	return b
}

func appendGC(b []byte) []byte {
	const name = "go_gc_duration_seconds"
	stats := debug.GCStats{PauseQuantiles: make([]time.Duration, 5)}
	debug.ReadGCStats(&stats)
	b = pdk.AppendMetric(b, name, "summary", "Stop-the-world pauses of garbage collections.")
	for i, quantile := range []string{"0", "0.25", "0.5", "0.75", "1"} {
		b = appendSample(b, name+`{quantile="`+quantile+`"}`, stats.PauseQuantiles[i].Seconds())
	}
	b = appendSample(b, name+"_sum", stats.PauseTotal.Seconds())
	b = appendSample(b, name+"_count", float64(stats.NumGC))
	return appendMetric(b, "go_memstats_last_gc_time_seconds", gauge, "Unix time of the last garbage collection.", float64(stats.LastGC.UnixMilli())/1000)
}

func appendMetric(b []byte, name, kind, help string, value float64) []byte {
	return appendSample(pdk.AppendMetric(b, name, kind, help), name, value)
}

func appendSample(b []byte, series string, value float64) []byte {
	return append(strconv.AppendFloat(append(append(b, series...), ' '), value, 'f', -1, 64), '\n')
}
