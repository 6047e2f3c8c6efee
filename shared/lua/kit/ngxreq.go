package kit

import (
	"strings"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/pdk/ops"
)

func ngxRequestMethods() map[string]method {
	return map[string]method{
		"get_method": func(c call) int { return c.give(c.s.x.Upstream.Method) },
		"set_method": func(c call) int {
			n := c.CheckInt(1)
			for name, number := range ngxNumbers {
				if number == n && strings.HasPrefix(name, "HTTP_") && n >= 2 && n <= 32768 && n&(n-1) == 0 {
					c.setMethod(name[len("HTTP_"):])
					return 0
				}
			}
			c.errorf("unsupported HTTP method: %d", n)
			return 0
		},
		"get_headers": func(c call) int {
			return c.headers(&c.s.x.Request.Header, c.count(1), c.s.x.Request.Host)
		},
		"set_header":   func(c call) int { c.allow(toServer); c.setRequestHeader(); return 0 },
		"clear_header": func(c call) int { c.allow(toServer); delHeader(&c.s.x.Request.Header, c.CheckString(1)); return 0 },
		"get_uri_args": func(c call) int { return c.args(c.s.x.Upstream.RawQuery, c.count(1)) },
		"set_uri_args": func(c call) int {
			c.allow(toServer)
			if t, ok := c.Get(1).(*glua.LTable); ok {
				c.setQuery(c.encodeArgs(t))
			} else {
				c.setQuery(escapeQuery(c.CheckString(1)))
			}
			return 0
		},
		"set_uri": func(c call) int {
			c.allow(toServer)
			c.s.x.Upstream.Path = escapePath(c.CheckString(1))
			return 0
		},
		"read_body": func(c call) int {
			c.allow(toServer)
			if _, problem := c.body(); problem != "" {
				c.errorf("%s", problem)
			}
			return 0
		},
		"discard_body": func(c call) int { c.s.x.SetBody(nil); return 0 },
		"get_body_data": func(c call) int {
			if b := ops.BodyInMemory(c.s.x); len(b) > 0 {
				return c.give(string(b))
			}
			return c.giveNil()
		},
		"get_body_file": func(c call) int { return c.giveNil() },
		"set_body_data": func(c call) int { c.allow(toServer); c.s.x.SetBody([]byte(c.CheckString(1))); return 0 },
		"get_post_args": func(c call) int { return c.args(string(ops.BodyInMemory(c.s.x)), c.count(1)) },
		"http_version":  func(c call) int { return c.giveNumber(httpVersion(c.s.x)) },
		"start_time":    func(c call) int { return c.giveNumber(float64(c.s.x.Start.UnixMilli()) / 1000) },
		"is_internal":   func(c call) int { return c.giveBool(false) },
	}
}

func (c call) setRequestHeader() {
	name := c.headerName(1)
	if c.Get(2) == glua.LNil {
		delHeader(&c.s.x.Request.Header, name)
		return
	}
	c.upstreamHeader(name, c.headerValue(2))
}
