//go:build !race

package plugins_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

// plainRules holds configs that both a transformer and its advanced version accept.
var plainRules = []struct{ plugin, config string }{
	{"request-transformer", `{"remove":{"body":["secret"]},"add":{"body":["a:b"],"headers":["X-A:b"]}}`},
	{"response-transformer", `{"remove":{"json":["secret"]},"add":{"json":["a:b"],"headers":["X-A:b"]}}`},
}

// transformOnce returns a function that passes 10 KB of JSON through a transformer.
func transformOnce(tb testing.TB, plugin, config string) func() {
	phases := pdktest.Build(tb, pdktest.Options{Plugin: plugins.Bundled().ByName(plugin), Config: config}).Phases
	body := `{"secret":1,"pad":"` + strings.Repeat("x", 10_000) + `"}`
	x := new(pdk.Exchange)
	run := func() ([]byte, error) {
		if phases.Access != nil {
			pdktest.Fill(x, pdktest.Request{Method: "POST", Header: [][2]string{{"Content-Type", "application/json"}}, Body: body})
			err := phases.Access(x)
			return x.Request.Buffered, err
		}
		x.Response.Header.Add("Content-Type", "application/json")
		x.Response.Body = strings.NewReader(body)
		if err := phases.HeaderFilter(x); err != nil {
			return nil, err
		}
		return phases.BodyFilter(x, x.Response.Buffered, true)
	}
	return func() {
		x.Reset()
		out, err := run()
		if want := len(body) - len(`"secret":1`) + len(`"a":"b"`); err != nil || len(out) != want {
			tb.Fatalf("%s: got %d bytes, %v; want %d", plugin, len(out), err, want)
		}
	}
}

func TestAdvancedTransformersAllocateAsPlainOnes(t *testing.T) {
	for _, rules := range plainRules {
		want := testing.AllocsPerRun(200, transformOnce(t, rules.plugin, rules.config))
		got := testing.AllocsPerRun(200, transformOnce(t, rules.plugin+"-advanced", rules.config))
		if got != want {
			t.Errorf("%s-advanced: %v allocations, want %v", rules.plugin, got, want)
		}
	}
}

func BenchmarkTransformers(b *testing.B) {
	for _, rules := range plainRules {
		for _, plugin := range []string{rules.plugin, rules.plugin + "-advanced"} {
			b.Run(plugin, func(b *testing.B) {
				run := transformOnce(b, plugin, rules.config)
				b.ReportAllocs()
				for b.Loop() {
					run()
				}
			})
		}
	}
}
