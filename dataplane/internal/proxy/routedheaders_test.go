package proxy_test

import (
	"net/http"
	"testing"

	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// A route's header is reported as a mistake exactly if no client can make it match.
func TestRoutesOnDroppedHeadersAreMistakes(t *testing.T) {
	g := newGateway(t, nil)
	url := testServer(t, func(http.ResponseWriter, *http.Request) {})
	for _, name := range append([]string{
		"SCRIPT_NAME", "x_consumer_id", "X-Tenant", "X_Tenant", "Forwarded", "X-Forwarded-Ssl", "X-Forwarded-For", "x_real_ip", "Keep-Alive", "Proxy",
	}, identityHeaders...) {
		g.serve(g.put("services", 1, `"url":%q`, url), g.put("routes", 1, `"headers":{%q:["a"]},"service":1`, name))
		matches := g.get("/", name+": a", pdk.Hyphenate(name)+": a").StatusCode == http.StatusOK
		if mistakes := condition.ReviewRouteHeaders([]string{name}).Mistakes; matches != (len(mistakes) == 0) {
			t.Errorf("%s: the route matches = %t, but has the mistakes %v", name, matches, mistakes)
		}
	}
}
