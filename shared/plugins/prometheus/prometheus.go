// Package prometheus implements the prometheus plugin, which exports request metrics by service and
// route under Kong's metric names, so that Kong dashboards work. All configs on a node share one set of
// series, served at the node's /metrics. Recording is lock-free: counters are sharded, and the maps
// that index them are copy-on-write.
//
// The number of series is limited. Series of deleted and renamed entities are removed. Measurements
// that would exceed the limit are dropped and counted in kong_nginx_metric_errors_total.
package prometheus

import (
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the prometheus plugin.
var Plugin = &pdk.Plugin{
	Name:     "prometheus",
	Priority: 13,
	Role:     pdk.RoleOptional,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Metrics:  appendMetrics,
	Traits: trait.Plugin{
		SendsSecrets: trait.Nowhere,
		SecretAccess: trait.Blind,
	},
}

var pluginSchema = &schema.Schema{
	Name: "prometheus",
	Fields: []schema.Field{
		schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...),
		schema.PluginConfig(
			boolField("per_consumer").Described("Label the series of status_code_metrics and bandwidth_metrics with the consumer's username."),
			boolField("status_code_metrics").Described("Export request counts by service, route and status. Requests that match no route are not counted."),
			boolField("ai_metrics").Described("Export LLM metrics for AI plugins that set logging.log_statistics."),
			boolField("latency_metrics").Described("Export histograms of total, gateway and upstream latency, by service and route."),
			boolField("bandwidth_metrics").Described("Export the bytes received from and sent to clients, by service and route."),
			boolField("upstream_health_metrics").Described("The health of targets is always exported, whatever this says."),
			boolField("wasm_metrics").AsExtra().Described("The metrics of WebAssembly filters are always exported, whatever this says."),
			boolField("config_risk_metrics").AsUnsupported().AsExtra(),
		),
	},
}

func boolField(name string) schema.Field {
	return schema.Field{Name: name, Type: schema.Boolean, Default: false}
}

type config struct {
	PerConsumer           bool `json:"per_consumer"`
	StatusCodeMetrics     bool `json:"status_code_metrics"`
	AIMetrics             bool `json:"ai_metrics"`
	LatencyMetrics        bool `json:"latency_metrics"`
	BandwidthMetrics      bool `json:"bandwidth_metrics"`
	UpstreamHealthMetrics bool `json:"upstream_health_metrics"` // unused: it is always exported
	WasmMetrics           bool `json:"wasm_metrics"`            // unused: they are always exported
}

// stateKey is the Env.Shared key of the node's series.
const stateKey = "series"

type plugin struct {
	config
	set *seriesSet
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	if env.Validating() {
		return pdk.Phases{}, nil
	}
	p := &plugin{config: c}
	// Create the set even if no metrics are enabled, because it exports the dropped-measurement
	// counter.
	config, _ := env.(pdk.WorkspacesEnv)
	p.set, _ = env.Shared(stateKey, func() any { return newSeriesSet(seriesLimit(env), config) }).(*seriesSet)
	if !c.StatusCodeMetrics && !c.LatencyMetrics && !c.BandwidthMetrics && !c.AIMetrics {
		return pdk.Phases{}, nil
	}
	return pdk.Phases{Log: p.log}, nil
}

func (p *plugin) log(x *pdk.Exchange) {
	if x.Route == nil {
		return
	}

	key := routeKey{
		service:   record.ServiceNameOrHost(x.Service),
		route:     record.RouteLabel(x).String(),
		workspace: record.Workspace(x),
		stream:    x.Request.IsStream(),
	}
	r := p.set.findRoute(x, key)
	if r == nil {
		return
	}

	consumer := ""
	if p.PerConsumer {
		consumer = record.ConsumerField(x, "username")
	}

	if p.AIMetrics {
		p.set.observeModels(x, key.workspace)
		p.set.observeMCP(x, r)
	}
	if p.BandwidthMetrics {
		if b := p.set.bandwidthCounters(x, r, consumer); b != nil {
			b.in.add(uint64(max(0, x.Request.Bytes)))
			b.out.add(uint64(max(0, record.ResponseSize(x))))
		}
	}
	if p.StatusCodeMetrics {
		if c := p.set.requestCounter(x, r, codeKey{x.Response.Status, x.Source == pdk.SourceUpstream, consumer}); c != nil {
			c.add(1)
		}
		if x.Ending.Failed {
			r.failed.Add(1)
		}
	}
	if p.LatencyMetrics {
		if h := p.set.latencyHistograms(x, r); h != nil {
			l := record.LatenciesOf(x)
			h.request.observe(l.Request)
			h.kong.observe(l.Kong)
			if l.Proxy >= 0 && !key.stream {
				h.upstream.observe(l.Proxy)
			}
		}
	}
}
