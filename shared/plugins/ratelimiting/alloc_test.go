//go:build !race

// The race detector changes what is allocated.

package ratelimiting_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
)

func TestDoesNotAllocate(t *testing.T) {
	for name, config := range map[string]string{
		"passes":  `{"second":1e9,"minute":1e9,"hour":1e9,"day":1e9,"month":1e9,"year":1e9}`,
		"blocked": `{"minute":1,"hour":5}`,
		"header":  `{"minute":1e9,"limit_by":"header","header_name":"x-id"}`,
	} {
		t.Run(name, func(t *testing.T) {
			p := build(t, config)
			x := new(pdk.Exchange)
			request := pdktest.Request{Header: [][2]string{{"x-id", strings.Repeat("x", 200)}}, Client: "2001:db8::1"}
			template := p.NewExchange(request)
			n := testing.AllocsPerRun(200, func() {
				x.Reset()
				x.Start, x.Request.Client, x.ID = template.Start, template.Request.Client, template.ID
				x.Request.Header.Add("x-id", request.Header[0][1])
				if err := p.Phases.Access(x); err != nil {
					t.Fatal(err)
				}
				if err := p.Phases.HeaderFilter(x); err != nil {
					t.Fatal(err)
				}
			})
			if n != 0 {
				t.Errorf("got %v allocations, want 0", n)
			}
		})
	}
}
