package compose

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/prometheus/prometheus/promql/parser"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// Absent data is never 0: no query may call a function that makes a sample out of nothing.
func TestDashboardInventsNoData(t *testing.T) {
	d := readDashboard(t)
	for title, queries := range d.queries(t) {
		for _, query := range queries {
			expr, err := promQL.ParseExpr(query)
			if err != nil {
				t.Fatal(err)
			}
			parser.Inspect(expr, func(node parser.Node, _ []parser.Node) error {
				if call, ok := node.(*parser.Call); ok && (call.Func.Name == "vector" || call.Func.Name == "absent") {
					t.Errorf("%q shows a value without data, by %s", title, call)
				}
				return nil
			})
		}
	}
}

// dashboardCase is what panels show at the tenth minute. The series have a sample each minute.
type dashboardCase struct {
	series map[string]string
	// want holds the values of each panel by their labels.
	want map[string]map[string]float64
}

const (
	fastTarget  = `workspace="default",upstream="pool",target="a:80"`
	slowTarget  = `workspace="default",upstream="pool",target="b:80"`
	ordersRoute = `workspace="default",route="orders"`
)

var dashboardCases = map[string]dashboardCase{
	"a healthy gateway": {
		series: map[string]string{
			`up{job="sluice-dataplane",instance="n"}`:                              "1x10",
			`sluice_dataplane_revision{job="sluice-dataplane",instance="n"}`:       "7x10",
			`sluice_controlplane_revision{job="sluice-controlplane",instance="c"}`: "7x10",
			`kong_http_requests_total{code="200",` + ordersRoute + `}`:             "0+60x10",
			`sluice_dataplane_target_down{` + fastTarget + `}`:                     "0x10",
		},
		want: map[string]map[string]float64{
			"Failed requests":   {"{}": 0},
			"Data planes up":    {"{}": 1},
			"Nodes behind":      {"{}": 0},
			"Unhealthy targets": {"{}": 0},
			"Requests by route": {"{" + ordersRoute + "}": 1},
			"Revisions":         nil,
		},
	},
	"one process with both planes": {
		series: map[string]string{
			`sluice_dataplane_revision{job="sluice-dataplane",instance="n"}`:    "7x10",
			`sluice_controlplane_revision{job="sluice-dataplane",instance="n"}`: "7x10",
		},
		want: map[string]map[string]float64{"Nodes behind": {"{}": 0}},
	},
	"a change, a node behind, and a target that two nodes see down": {
		series: map[string]string{
			`sluice_dataplane_revision{job="sluice-dataplane",instance="n"}`:       "7x9 8",
			`sluice_dataplane_revision{job="sluice-dataplane",instance="m"}`:       "7x10",
			`sluice_controlplane_revision{job="sluice-controlplane",instance="c"}`: "7x9 8",
			`sluice_dataplane_target_down{instance="n",` + fastTarget + `}`:        "0x10",
			`sluice_dataplane_target_down{instance="n",` + slowTarget + `}`:        "1x10",
			`sluice_dataplane_target_down{instance="m",` + slowTarget + `}`:        "1x10",
		},
		want: map[string]map[string]float64{
			"Revisions":                     {`{revision="8"}`: 1},
			"Nodes behind":                  {"{}": 1},
			"Unhealthy targets":             {"{}": 1},
			"Unhealthy targets by upstream": {"{" + slowTarget + "}": 2},
		},
	},
	"a maintenance page, and failures on a current node and an older one": {
		series: map[string]string{
			`kong_http_requests_total{instance="n",service="closed",code="503",route="closed"}`:      "0+120x10",
			`sluice_http_requests_failed_total{instance="n",service="closed",route="closed"}`:        "0x10",
			`kong_http_requests_total{instance="n",service="shop",code="502",` + ordersRoute + `}`:   "0+60x10",
			`sluice_http_requests_failed_total{instance="n",service="shop",` + ordersRoute + `}`:     "0+60x10",
			`kong_http_requests_total{instance="old",service="shop",code="502",` + ordersRoute + `}`: "0+60x10",
		},
		want: map[string]map[string]float64{
			"Failed requests":            {"{}": 0.5},
			"Failed requests by service": {`{service="closed"}`: 0, `{service="shop"}`: 2},
			"Failed requests by route":   {"{" + ordersRoute + "}": 1},
		},
	},
	"a slow target and an idle one": {
		series: map[string]string{
			`sluice_dataplane_target_requests_total{` + slowTarget + `}`:        "0+60x10",
			`sluice_dataplane_target_errors_total{` + slowTarget + `}`:          "0+30x10",
			`sluice_dataplane_target_latency_seconds_count{` + slowTarget + `}`: "0+60x10",
			`sluice_dataplane_target_latency_seconds_sum{` + slowTarget + `}`:   "0+120x10",
			`sluice_dataplane_target_requests_total{` + fastTarget + `}`:        "5x10",
			`sluice_dataplane_target_errors_total{` + fastTarget + `}`:          "0x10",
			`sluice_dataplane_target_latency_seconds_count{` + fastTarget + `}`: "5x10",
			`sluice_dataplane_target_latency_seconds_sum{` + fastTarget + `}`:   "1x10",
			`kong_http_requests_total{code="200",` + ordersRoute + `}`:          "0+60x10",
			`kong_http_requests_total{code="502",` + ordersRoute + `}`:          "0+60x10",
			`kong_request_latency_ms_bucket{le="100",` + ordersRoute + `}`:      "0+60x10",
			`kong_request_latency_ms_bucket{le="+Inf",` + ordersRoute + `}`:     "0+60x10",
		},
		want: map[string]map[string]float64{
			"Requests by target":       {"{" + slowTarget + "}": 1, "{" + fastTarget + "}": 0},
			"Errors by target":         {"{" + slowTarget + "}": 0.5},
			"Mean latency by target":   {"{" + slowTarget + "}": 2},
			"Failed requests":          {"{}": 0.5},
			"Failed requests by route": {"{" + ordersRoute + "}": 0.5},
			"p99 latency by route":     {"{" + ordersRoute + "}": 99},
		},
	},
}

// TestDashboardQueries has Prometheus evaluate the dashboard's queries: all of them without data, and some in dashboardCases.
func TestDashboardQueries(t *testing.T) {
	testkit.Integration(t)
	promtool := testkit.Program(t, "promtool")
	d := readDashboard(t)
	queries := d.queries(t)

	noData := dashboardCase{want: map[string]map[string]float64{}}
	for title := range queries {
		noData.want[title] = nil
	}
	tests := []any{noData.promtoolTest(t, "no data", queries)}
	for name, c := range dashboardCases {
		tests = append(tests, c.promtoolTest(t, name, queries))
	}

	file := filepath.Join(t.TempDir(), "dashboard.test.yml")
	text, err := json.Marshal(map[string]any{"tests": tests})
	if err == nil {
		err = os.WriteFile(file, text, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	if out, err := exec.CommandContext(t.Context(), promtool, "test", "rules", file).CombinedOutput(); err != nil {
		t.Errorf("promtool: %v\n%s", err, out)
	}
}

// promtoolTest returns the case as an entry of a file for "promtool test rules".
func (c dashboardCase) promtoolTest(t *testing.T, name string, queries map[string][]string) any {
	type object = map[string]any
	var series, expressions []object
	for selector, values := range c.series {
		series = append(series, object{"series": selector, "values": values})
	}

	for title, values := range c.want {
		var samples []object
		for labels, value := range values {
			samples = append(samples, object{"labels": labels, "value": value})
		}
		if len(queries[title]) == 0 {
			t.Errorf("the dashboard has no %q", title)
		}
		for _, query := range queries[title] {
			expressions = append(expressions, object{"expr": query, "eval_time": "10m", "exp_samples": samples})
		}
	}
	return object{"name": name, "interval": "1m", "input_series": series, "promql_expr_test": expressions}
}
