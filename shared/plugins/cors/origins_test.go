package cors_test

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/cors"
)

func buildOrigins(tb testing.TB, origins []string, nginx bool) *pdktest.Plugin {
	tb.Helper()
	config, err := json.Marshal(map[string]any{"origins": origins, "ingress_nginx": nginx})
	if err != nil {
		tb.Fatal(err)
	}
	return pdktest.Build(tb, pdktest.Options{Plugin: cors.Plugin, Config: string(config)})
}

func allows(p *pdktest.Plugin, origin string) bool {
	r := p.Do(pdktest.Request{Header: [][2]string{{"Origin", origin}}})
	return r.Get("Access-Control-Allow-Origin") != ""
}

// A long list, which is indexed, allows what its short parts allow.
func TestLongOriginListAgreesWithScan(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 1))
	pick := func(formats ...string) string { return fmt.Sprintf(formats[r.IntN(len(formats))], r.IntN(12)) }

	for _, nginx := range []bool{false, true} {
		origins := make([]string, 32)
		for i := range origins {
			origins[i] = pick(`https://t%d.test`, `https://t%d.test:443`, `https?://.*\.t%d\.test`, `t%d\.test`,
				`(?i)(a|é)\.T%d\.test`, `https://é\.t%d\.test`, `https://(?!a).*t%d\.test:\d+`)
		}
		whole := buildOrigins(t, origins, nginx)
		var parts []*pdktest.Plugin
		for part := range slices.Chunk(origins, 4) {
			parts = append(parts, buildOrigins(t, part, nginx))
		}

		for range 200 {
			origin := pick("https://t%d.test", "https://T%d.test", "https://t%d.test:8",
				"http://a.t%d.test:80", "https://É.t%d.test", "t%d.test")
			want := slices.ContainsFunc(parts, func(p *pdktest.Plugin) bool { return allows(p, origin) })
			if got := allows(whole, origin); got != want {
				t.Errorf("ingress_nginx %v: %s is allowed: %v, want %v", nginx, origin, got, want)
			}
		}
	}
}

func BenchmarkOrigins(b *testing.B) {
	for _, n := range []int{1, 1000} {
		b.Run(fmt.Sprint(n), func(b *testing.B) {
			origins := make([]string, n)
			for i := range origins {
				origins[i] = fmt.Sprintf(`https://.*\.tenant-%d\.example`, n-i)
			}
			p := buildOrigins(b, origins, false)
			for b.Loop() {
				if !allows(p, "https://app.tenant-1.example") {
					b.Fatal("not allowed")
				}
			}
		})
	}
}
