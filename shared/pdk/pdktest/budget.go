package pdktest

import (
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Allocations returns the average number of allocations that the plugin's Access and HeaderFilter
// phases make per request. prepare is called before each run to fill in the reset exchange.
func (p *Plugin) Allocations(prepare func(x *pdk.Exchange)) float64 {
	p.t.Helper()
	x := new(pdk.Exchange)
	return testing.AllocsPerRun(200, func() {
		x.Reset()
		x.View = p.o.View
		x.Route = p.o.Route
		x.Service = p.o.Service
		x.Start = Start
		prepare(x)
		x.Upstream.Method = x.Request.Method
		x.Upstream.RawQuery = x.Request.RawQuery
		x.Upstream.HasQuery = x.Request.HasQuery

		run := func(phase func(*pdk.Exchange) error) {
			if phase == nil {
				return
			}
			if err := phase(x); err != nil {
				p.t.Fatal(err)
			}
		}
		run(p.Phases.Access)
		run(x.Serve)
		run(p.Phases.Serve)
		run(p.Phases.HeaderFilter)
	})
}
