package prometheus_test

import (
	"cmp"
	"fmt"
	"maps"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/prometheus"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// view holds entities keyed by "kind/field/value".
type view struct {
	pdk.View
	entities map[string]any
}

func (v view) ByID(def *entity.Def, id string) any { return v.ByKey(def, "id", id) }

func (v view) ByKey(def *entity.Def, field, value string) any {
	return v.entities[def.Kind()+"/"+field+"/"+value]
}

// node is a fake data plane whose configuration has one workspace with one route, service and consumer.
type node struct {
	pdk.Env
	plugin   *pdktest.Plugin
	log      func(*pdk.Exchange)
	revision uint64
	names    entityNames
	view     view
}

type entityNames struct{ workspace, service, route, consumer string }

func newNode(t *testing.T) *node {
	t.Helper()
	n := &node{
		plugin: pdktest.Build(t, pdktest.Options{Plugin: prometheus.Plugin, Config: allMetricsConfig}),
		Env: pdktest.Build(t, pdktest.Options{Plugin: &pdk.Plugin{
			Name: "host", Schema: prometheus.Plugin.Schema, Build: pdk.Build(func(pdk.Env, struct{}) (pdk.Phases, error) { return pdk.Phases{}, nil }),
		}}).Env,
	}
	phases, err := prometheus.Plugin.Instantiate(n, []byte(allMetricsConfig))
	if err != nil {
		t.Fatal(err)
	}
	n.log = phases.Log
	return n
}

func (n *node) Workspaces() map[string]pdk.View {
	return map[string]pdk.View{n.names.workspace: n.view}
}

// configure replaces all entities with new ones that have the given names and new IDs.
func (n *node) configure(newNames entityNames) {
	n.revision++
	id := fmt.Sprint(n.revision)
	n.names, n.view = newNames, view{entities: map[string]any{
		"services/id/" + id:                       &entity.Service{ID: id, Name: newNames.service},
		"routes/name/" + newNames.route:           &entity.Route{ID: id, Name: newNames.route, Service: &entity.Ref{ID: id}},
		"consumers/username/" + newNames.consumer: &entity.Consumer{ID: id, Username: newNames.consumer},
	}}
}

func (n *node) request(consumer string) {
	x := newExchange(n.plugin, 200, pdk.SourceUpstream)
	x.View, x.Revision, x.WorkspaceName = n.view, n.revision, n.names.workspace
	x.Route, x.Service, x.Consumer = &entity.Route{Name: n.names.route},
		&entity.Service{Name: n.names.service},
		&entity.Consumer{Username: cmp.Or(consumer, n.names.consumer)}
	n.log(x)
}

func (n *node) prune() { n.Each(func(_ string, state any) { state.(interface{ Prune() }).Prune() }) }

func (n entityNames) labels() string {
	return fmt.Sprintf("service=%s route=%s code=200 source=service workspace=%s consumer=%s", n.service, n.route, n.workspace, n.consumer)
}

func TestSeriesOfRemovedEntitiesArePruned(t *testing.T) {
	first := entityNames{"w", "s", "r", "c"}
	for _, next := range []entityNames{first, {"new", "s", "r", "c"}, {"w", "new", "r", "c"}, {"w", "s", "new", "c"}, {"w", "s", "r", "new"}} {
		n := newNode(t)
		n.configure(first)
		n.request("")
		used := parse(t, n)["sluice_dataplane_prometheus_series"].String()
		n.configure(next)
		n.request("")
		n.prune()
		want := map[string]float64{next.labels(): 1}
		if next == first {
			want[next.labels()] = 2
		}
		f := parse(t, n)
		if got := series(f["kong_http_requests_total"]); !maps.Equal(got, want) || len(f["kong_bandwidth_bytes"].GetMetric()) != 2 {
			t.Errorf("%v: requests %v, bandwidth %v", next, got, series(f["kong_bandwidth_bytes"]))
		}
		if now := f["sluice_dataplane_prometheus_series"].String(); now != used {
			t.Errorf("%v: series went from %s to %s", next, used, now)
		}
	}
}

// A plugin may authenticate a consumer that is not in the configuration.
func TestUnconfiguredConsumerKeepsItsSeries(t *testing.T) {
	n := newNode(t)
	n.configure(entityNames{"w", "s", "r", "c"})
	n.request("external")
	n.prune()
	if text := string(prometheus.Plugin.Metrics(n, nil)); !strings.Contains(text, `consumer="external"} 1`+"\n") {
		t.Error(text)
	}
}

func TestDeletedRoutesArePrunedWhenFull(t *testing.T) {
	defer prometheus.SetMaxSeries(200)()
	n := newNode(t)
	for i := range 2000 {
		n.configure(entityNames{"w", "s", fmt.Sprint(i), "c"})
		n.request("")
	}
	// Send requests until the series appears, because on a loaded machine a slow prune postpones the next one.
	testkit.WaitFor(t, "a series for the last route", func() bool {
		n.request("")
		return series(parse(t, n)["kong_http_requests_total"])[n.names.labels()] > 0
	})
	// Count histograms: while a prune is postponed, more routes fit in with their counters alone.
	f := parse(t, n)
	routes, total := len(f["kong_request_latency_ms"].GetMetric()), f["sluice_dataplane_prometheus_series"].GetMetric()[0].GetGauge().GetValue()
	if routes == 0 || routes > 4 || total > 200 {
		t.Errorf("%d routes have histograms, and there are %v series", routes, total)
	}
}

func TestPruningWithoutPauseKeepsFewRoutes(t *testing.T) {
	defer prometheus.SetMaxSeries(200)()
	defer prometheus.DisablePrunePause()()
	n := newNode(t)
	for i := range 2000 {
		n.configure(entityNames{"w", "s", fmt.Sprint(i), "c"})
		n.request("")
	}
	if got := series(parse(t, n)["kong_http_requests_total"]); len(got) > 4 || got[n.names.labels()] == 0 {
		t.Errorf("routes with series: %v", got)
	}
}
