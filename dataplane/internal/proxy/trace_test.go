package proxy_test

import (
	"net/http"
	"testing"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestOnlyExportedRequestsAreTracedOnDemand(t *testing.T) {
	const all = ^pdk.Instrument(0)
	for name, c := range map[string]struct {
		tracing         pdk.Instrument
		always, isRoute bool
		endpoint        string
		// want says whether /a and /b have spans.
		want [2]bool
	}{
		"no plugin":          {tracing: all},
		"global":             {tracing: all, endpoint: "traces_endpoint", want: [2]bool{true, true}},
		"on a route":         {tracing: all, endpoint: "traces_endpoint", isRoute: true, want: [2]bool{true, false}},
		"only the log":       {tracing: all, endpoint: "logs_endpoint"},
		"off":                {always: true, endpoint: "traces_endpoint", isRoute: true},
		"set without plugin": {tracing: all, always: true, want: [2]bool{true, true}},
	} {
		t.Run(name, func(t *testing.T) {
			traced := make(chan bool, 1)
			probe := &pdk.Plugin{
				Name:   "probe",
				Role:   pdk.RoleOptional,
				Schema: &schema.Schema{Name: "probe", Fields: []schema.Field{schema.PluginConfig()}},
				Build: pdk.Build(func(pdk.Env, struct{}) (pdk.Phases, error) {
					return pdk.Phases{Log: func(x *pdk.Exchange) { traced <- x.Trace.Sampled && len(x.Trace.Spans) > 0 }}, nil
				}),
			}
			url := testServer(t, func(http.ResponseWriter, *http.Request) {})
			g := newGateway(t, func(o *proxy.Options) {
				o.Tracing = c.tracing
				o.TraceRate = 1
				o.TraceOnDemand = !c.always
			}, probe)

			changes := []config.Change{
				g.put("services", 1, `"url":%q`, url),
				g.put("routes", 2, `"paths":["/a"],"service":1`),
				g.put("routes", 3, `"paths":["/b"],"service":1`),
				g.put("plugins", 4, `"name":"probe"`),
			}
			scope := ""
			if c.isRoute {
				scope = `,"route":2`
			}
			if c.endpoint != "" {
				changes = append(changes, g.put("plugins", 5, `"name":"opentelemetry","config":{%q:%q}%s`, c.endpoint, url, scope))
			}
			g.serve(changes...)

			for i, path := range []string{"/a", "/b"} {
				g.wantStatus(path, 200)
				if got := <-traced; got != c.want[i] {
					t.Errorf("%s: traced = %t, want %t", path, got, c.want[i])
				}
			}
		})
	}
}
