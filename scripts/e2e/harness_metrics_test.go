package e2e

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	dto "github.com/prometheus/client_model/go"
	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"
)

// alertRules is a rule file of Prometheus.
type alertRules struct {
	Groups []struct {
		Name  string
		Rules []struct{ Alert, Expr string }
	}
}

// metrics fetches /metrics and parses it with the Prometheus parser.
func (c *client) metrics() (map[string]*dto.MetricFamily, error) {
	r := c.try("GET", "/metrics", nil)
	if r.err != nil {
		return nil, r.err
	}
	parser := expfmt.NewTextParser(model.UTF8Validation)
	return parser.TextToMetricFamilies(bytes.NewReader(r.body))
}

// seriesValue returns the value of the series with the given labels, passed as alternating names and values.
func seriesValue(f *dto.MetricFamily, labels ...string) (float64, bool) {
	for _, m := range f.GetMetric() {
		found := 0
		for _, l := range m.GetLabel() {
			for i := 0; i < len(labels); i += 2 {
				if l.GetName() == labels[i] && l.GetValue() == labels[i+1] {
					found++
				}
			}
		}
		if found == len(labels)/2 {
			switch f.GetType() {
			case dto.MetricType_COUNTER:
				return m.GetCounter().GetValue(), true
			case dto.MetricType_HISTOGRAM:
				return float64(m.GetHistogram().GetSampleCount()), true
			default:
				return m.GetGauge().GetValue(), true
			}
		}
	}
	return 0, false
}

// metricValue returns the value of a series, which must exist.
func metricValue(t *testing.T, n *node, name string, labels ...string) float64 {
	t.Helper()
	families, err := n.status.metrics()
	value, found := seriesValue(families[name], labels...)
	if !found {
		t.Fatalf("no %s%v: %v", name, labels, err)
	}
	return value
}

// awaitMetric waits until the Admin API's /metrics has a line.
func (c *cluster) awaitMetric(line string) {
	c.t.Helper()
	eventually(c.t, waitTimeout, func() error { return checkContains(string(c.try("GET", "/metrics", nil).body), "\n"+line+"\n") }, c.control)
}

// awaitRequestCount waits until the control plane's traffic metrics show want requests.
func (c *cluster) awaitRequestCount(path string, want float64) *response {
	c.t.Helper()
	var r *response
	eventually(c.t, waitTimeout, func() error {
		r = c.try("GET", path, nil)
		if err := r.checkStatus(200); err != nil {
			return err
		}
		if got := r.field("total", "requests"); got != want {
			return fmt.Errorf("%s: %v requests, want %v", path, got, want)
		}
		return nil
	})
	return r
}

func requestsByUsername(list *response) map[string]int {
	out := map[string]int{}
	for _, row := range list.list("data") {
		out[fmt.Sprint(row["consumer"].(map[string]any)["username"])] = int(row["requests"].(float64))
	}
	return out
}

// resourceUsage is a process's file descriptor and memory usage.
type resourceUsage struct {
	descriptors int
	resident    int64 // bytes
}

func processResourceUsage(t *testing.T, pid int) resourceUsage {
	t.Helper()
	fds, err := filepath.Glob(fmt.Sprintf("/proc/%d/fd/*", pid))
	if err != nil {
		t.Fatal(err)
	}
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", pid))
	if err != nil {
		t.Fatal(err)
	}
	u := resourceUsage{descriptors: len(fds)}
	for line := range strings.Lines(string(status)) {
		if rest, ok := strings.CutPrefix(line, "VmRSS:"); ok {
			kib, err := strconv.ParseInt(strings.Fields(rest)[0], 10, 64)
			if err != nil {
				t.Fatal(err)
			}
			u.resident = kib << 10
		}
	}
	return u
}
