package controlplane

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// The checks of a write compare routes in memory, which the walk's count of reads does not see. Each comparison allocates.
func TestAddingADomainCostsTheSameBesideManyRoutes(t *testing.T) {
	testkit.Integration(t)
	for _, shape := range []struct{ name, api, domain string }{
		{"hosts", `"paths":["/api/%d"]`, `"hosts":["c%d.test"]`},
		{"wildcards", `"paths":["/api/%d"]`, `"hosts":["*.c%d.test"]`},
		{"headers", `"paths":["/api/%d"]`, `"headers":{"x-tenant":["c%d"]}`},
		{"regular expressions", `"paths":["~/api/%d$"]`, `"hosts":["c%d.test"],"paths":["/app"]`},
		{"methods", `"paths":["/api/%d"],"methods":["GET"]`, `"hosts":["c%d.test"],"methods":["GET","POST"]`},
	} {
		allocations := func(size int) float64 {
			var routes []string
			for i := range size {
				routes = append(routes, fmt.Sprintf("{"+shape.api+"}", i), fmt.Sprintf(`{"id":"%s",`+shape.domain+"}", numberedID(i), i))
			}
			w := openCostWalk(t)
			w.prepare(`POST /config {"_format_version":"3.0","services":[{"name":"app","host":"app.test","routes":[` + strings.Join(routes, ",") + "]}]}")
			w.prepare("GET /clustering/problems")

			next := size
			return testing.AllocsPerRun(5, func() {
				w.prepare(fmt.Sprintf(`POST /services/app/routes {"id":"%s",`+shape.domain+"}", numberedID(next), next))
				next++
			})
		}

		if small, large := allocations(100), allocations(1000); large > 2*small {
			t.Errorf("%s: a write allocates %.0f times in the small store and %.0f in the large one, want at most twice as often", shape.name, small, large)
		}
	}
}
