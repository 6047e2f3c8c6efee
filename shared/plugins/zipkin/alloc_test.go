//go:build !race

// The race detector changes what is allocated.

package zipkin_test

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins/zipkin"
)

func TestAllocations(t *testing.T) {
	s := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { _, _ = io.Copy(io.Discard, r.Body) }))
	t.Cleanup(s.Close)
	for ratio := range 2 {
		p := pdktest.Build(t, pdktest.Options{
			Plugin: zipkin.Plugin,
			Config: fmt.Sprintf(`{"http_endpoint":%q,"sample_ratio":%d,"queue":{"max_entries":10,"max_batch_size":100,"max_coalescing_delay":60}}`,
				s.URL, ratio),
		})
		x := new(pdk.Exchange)
		if n := testing.AllocsPerRun(200, func() {
			x.Reset()
			x.Request.Method, x.Request.Path, x.Start = "GET", "/", pdktest.Start
			_ = p.Phases.Access(x)
			_ = p.Phases.HeaderFilter(x)
			_, _ = p.Phases.BodyFilter(x, nil, true)
			x.Tries = append(x.Tries, pdk.Try{Address: "10.0.0.1:80", Start: x.Start})
			x.Done = x.Start
			p.Phases.Log(x)
		}); n > 0 {
			t.Errorf("ratio %d: %v allocations", ratio, n)
		}
	}
}
