package kit

import (
	"cmp"
	"strings"
	"time"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/lua"
)

// requestContext is where a machine keeps the metatable of ngx.ctx.
const requestContext = "sluice.ctx"

// contextGet is what functions find in ngx.ctx without having put it there: of all that Kong
// keeps in it, what people read. To set these changes nothing but the table.
func contextGet(c call) int {
	x := c.s.x
	switch c.Get(2).String() {
	case "route":
		if x.Route != nil {
			return c.entity(x.Route)
		}
	case "service":
		if x.Service != nil {
			return c.entity(x.Service)
		}
	case "authenticated_consumer":
		if x.Consumer != nil {
			return c.entity(x.Consumer)
		}
	case "authenticated_credential":
		return c.credential()
	case "authenticated_jwt_token":
		return lua.Return(c.LState, c.shared().RawGetString("authenticated_jwt_token"))
	case "workspace":
		return c.give(cmp.Or(x.Workspace, defaultWorkspace))
	case "balancer_data":
		if x.Route != nil {
			return c.balancerData()
		}
	case "KONG_PROCESSING_START":
		return c.giveNumber(float64(x.Start.UnixMilli()))
	case "KONG_PROXY_LATENCY":
		return c.elapsed(x.Start, x.UpstreamSent)
	case "KONG_WAITING_TIME":
		return c.elapsed(x.UpstreamSent, x.UpstreamFirst)
	case "KONG_RECEIVE_TIME":
		return c.elapsed(x.UpstreamFirst, x.Done)
	case "router_matches":
		if x.Route != nil {
			t := c.CreateTable(0, 1)
			if len(x.Captures.Values) > 0 {
				captures := c.CreateTable(len(x.Captures.Values), len(x.Captures.Names))
				c.fillCaptures(captures, captures)
				t.RawSetString("uri_captures", captures)
			}
			c.Push(t)
			return 1
		}
	}
	return c.giveNil()
}

// elapsed returns milliseconds, or nil unless the request has reached both points.
func (c call) elapsed(from, to time.Time) int {
	if from.IsZero() || to.IsZero() {
		return c.giveNil()
	}
	return c.giveNumber(float64(to.Sub(from).Milliseconds()))
}

// fillCaptures puts what the route's path has captured into tables, by name and by number.
func (c call) fillCaptures(named, unnamed *glua.LTable) {
	captures := &c.s.x.Captures
	for i, v := range captures.Values {
		if !captures.Has(i) {
			continue
		}
		lua.RunOf(c.LState).Alloc(c.LState, len(v)+24)
		value := glua.LString(strings.Clone(v))
		unnamed.RawSet(glua.LNumber(i), value)
		if i < len(captures.Names) && captures.Names[i] != "" {
			named.RawSetString(strings.Clone(captures.Names[i]), value)
		}
	}
}
