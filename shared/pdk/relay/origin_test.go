package relay_test

import (
	"fmt"
	"net/http"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// failOpen builds a plugin that calls one of the node's routes and ignores the result.
func failOpen(t *testing.T, routes http.HandlerFunc) *pdktest.Plugin {
	t.Helper()
	plugin := &pdk.Plugin{
		Name: "caller", Schema: &schema.Schema{Name: "caller", Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}},
		Build: pdk.Build(func(pdk.Env, struct{}) (pdk.Phases, error) {
			r, err := http.NewRequestWithContext(t.Context(), http.MethodGet, "/check", nil)
			return pdk.Phases{Access: func(x *pdk.Exchange) error {
				_, _ = relay.OwnRoutes().DoFor(x, r)
				return nil
			}}, err
		}),
	}
	return pdktest.Build(t, pdktest.Options{Plugin: plugin, OwnRoutes: routes})
}

func TestIgnoredErrorsFailTheExchange(t *testing.T) {
	p := failOpen(t, func(w http.ResponseWriter, _ *http.Request) { w.Header().Set(relay.LoopHeader, "1") })
	for want, request := range map[int]pdktest.Request{508: {}, 503: {MemoryBudget: 1024}} {
		if r := p.Do(request); r.Status != want || r.Called {
			t.Errorf("status %d, upstream called: %t; want %d without a call", r.Status, r.Called, want)
		}
	}
}

func TestTraceContext(t *testing.T) {
	var got string
	p := failOpen(t, func(_ http.ResponseWriter, r *http.Request) { got = fmt.Sprint(r.Header) })
	for want, header := range map[string][][2]string{
		"map[Traceparent:[00-01000000000000000000000000000000-0200000000000000-01]]": nil,
		"map[B3:[a-b]]":        {{"b3", "a-b"}, {"Baggage", "user=1"}, {"Cookie", "a=b"}},
		"map[Traceparent:[a]]": {{"traceparent", "a"}, {"tracestate", strings.Repeat("a", 8000)}, {"b3", "\x01"}},
	} {
		x := p.NewExchange(pdktest.Request{Header: header})
		x.Trace = pdk.Trace{On: pdk.TraceRequest, TraceID: pdk.TraceID{1}, Sampled: true, Spans: []pdk.Span{{ID: pdk.SpanID{2}}}}
		if err := p.Phases.Access(x); err != nil || got != want {
			t.Errorf("the call had %s (%v), want %s", got, err, want)
		}
	}
}
