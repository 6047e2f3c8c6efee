package gateway

import (
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

func TestCustomPluginExportsItsMetrics(t *testing.T) {
	g := startGateway(t, plugins.NewRegistry([]*pdk.Plugin{{
		Name:   "mine",
		Schema: &schema.Schema{Name: "mine", Fields: []schema.Field{schema.PluginConfig()}},
		Build: pdk.Build(func(env pdk.Env, _ struct{}) (pdk.Phases, error) {
			env.Shared("count", func() any { return 7 })
			return pdk.Phases{}, nil
		}),
		Metrics: func(node pdk.Node, b []byte) []byte {
			node.Each(func(_ string, count any) { b = fmt.Appendf(b, "mine_total %d\n", count) })
			return b
		},
	}}))
	g.create(`/plugins {"name":"mine"}`)
	testkit.WaitFor(t, "the plugin's metric", func() bool {
		return strings.Contains(g.read(rootToken, "/metrics"), "mine_total 7\n")
	})
}

// seriesIn returns the sorted families and series of an exposition, without their values.
func seriesIn(text string) (series []string) {
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(line, "# HELP") {
			series = append(series, line[:strings.LastIndexByte(line, ' ')])
		}
	}
	slices.Sort(series)
	return series
}

func TestStatusListenerServesTheMetricsOfBothPlanes(t *testing.T) {
	g := startGateway(t, plugins.Bundled(), "--status_listen 127.0.0.1:0")
	g.create(`/plugins {"name":"prometheus"}`)
	g.create(`/plugins {"name":"session","config":{"secret":"{vault://env/absent}"}}`)
	url := g.addressOf("status") + "/metrics"

	var text string
	testkit.Eventually(t, func() (err error) {
		text, err = g.send(http.MethodGet, url, http.Header{}, "")
		g.check(err)
		for _, want := range []string{"sluice_problems{", "sluice_config_entity_error{", "sluice_dataplane_prometheus_series "} {
			if !strings.Contains(text, "\n"+want) {
				return fmt.Errorf("/metrics lacks %s", want)
			}
		}
		if admin := seriesIn(g.read(rootToken, "/metrics")); !slices.Equal(seriesIn(text), admin) {
			return fmt.Errorf("got the series %q, want the Admin API's: %q", seriesIn(text), admin)
		}
		return nil
	})

	if len(slices.Compact(seriesIn(text))) != len(seriesIn(text)) {
		t.Errorf("/metrics repeats a family or a series:\n%s", text)
	}
	// Requests to the Admin API are not traffic.
	for _, want := range []string{`kong_nginx_requests_total\S+ 0\n`, "kong_datastore_reachable Whether the store"} {
		if !regexp.MustCompile(want).MatchString(text) {
			t.Errorf("/metrics lacks %s", want)
		}
	}
}
