package e2e

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// Metrics keep working while routes are replaced repeatedly. In total, the routes need twice the
// prometheus plugin's series limit, and six times in TestOverloadByRouteChurn.
func TestRouteChurnKeepsMetrics(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 0)
	n := c.addNode("--metrics_max_series=100000") // the default follows the machine's memory
	churnRoutes(t, c, n, "default", 1, 4)
}

func TestOverloadByRouteChurn(t *testing.T) {
	skipWithoutFullOverload(t)
	for _, major := range []int{1, 2} {
		t.Run(fmt.Sprint("HTTP", major), func(t *testing.T) {
			o := newOverloadCluster(t)
			o.checkSurvivesLoad(t, func(context.Context) { churnRoutes(t, o.cluster, o.node, "churn", major, 20) })
		})
	}
}

// churnRoutes creates, requests and deletes 1,000 routes per round in a workspace, using the given major HTTP
// version. It then checks that only the remaining routes have series.
func churnRoutes(t *testing.T, c *cluster, n *node, workspace string, major, rounds int) {
	t.Helper()
	const routes = 1000
	base := n.base
	if major == 2 {
		base = "https://" + n.tls
	}

	// replace replaces all routes except "live" with count new ones, and sends a request to each.
	replace := func(round, count int) {
		path := func(i int) string { return fmt.Sprintf("/%d/%d/", round, i) }
		list := []object{{"name": "live", "paths": []string{"/live"}}}
		for i := range count {
			list = append(list, object{"name": fmt.Sprintf("r%d-%d", round, i), "paths": []string{path(i)}})
		}
		c.must("POST", "/config", object{
			"_format_version": "3.0", "_workspace": workspace,
			"services": []object{{
				"name": "s", "host": "127.0.0.1", "routes": list,
				"plugins": []object{{"name": "request-termination", "config": object{"status_code": 200}}},
			}},
			"plugins": []object{{"name": "prometheus", "config": object{"status_code_metrics": true, "latency_metrics": true, "bandwidth_metrics": true}}},
		}, 201)

		n.awaitRoute(path(0))
		n.get("/live")
		getSequentially(t, major, count, 200, func(i int) string { return base + path(i) })
	}

	for round := range rounds {
		replace(round, routes)
	}
	replace(rounds, 1)

	eventually(t, 30*time.Second+waitTimeout, func() error {
		n.get(fmt.Sprintf("/%d/0/", rounds))
		families, err := n.status.metrics()
		if err != nil {
			return err
		}
		requests := families["kong_http_requests_total"]
		_, found := seriesValue(requests, "route", fmt.Sprintf("r%d-0", rounds))
		live, _ := seriesValue(requests, "route", "live")
		if len(requests.GetMetric()) != 2 || !found || int(live) != rounds+1 {
			time.Sleep(2 * time.Second) // a scraper's interval: each scrape has up to 100,000 lines
			return fmt.Errorf("%d routes have series, the new one: %v; the live one counted %v", len(requests.GetMetric()), found, live)
		}
		return nil
	}, n.program)

	if used := metricValue(t, n, "sluice_dataplane_prometheus_series"); used > 200 {
		t.Errorf("two routes use %v series", used)
	}
}
