package kit

import (
	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/lua"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/ops"
)

func responseMethods() map[string]method {
	return map[string]method{
		"get_status": func(c call) int { c.allow(toClient); return c.giveNumber(float64(c.s.x.Response.Status)) },
		"get_header": func(c call) int {
			c.allow(toClient)
			return c.header(&c.s.x.Response.Header, c.str(1, "header name"), "")
		},
		"get_headers": func(c call) int {
			c.allow(toClient)
			return c.headers(&c.s.x.Response.Header, c.bounded(1, "max_headers"), "")
		},
		"get_source": func(c call) int { c.allow(toClient); return c.give(source(c.s.x)) },
		"set_status": func(c call) int { c.beforeHead(); c.s.x.Response.Status = c.status(1, 100); return 0 },
		"set_header": func(c call) int {
			c.beforeHead()
			c.answerHeader(c.headerName(1), c.headerValue(2))
			return 0
		},
		"add_header": func(c call) int {
			c.beforeHead()
			name := pdk.Dashed(c.headerName(1))
			for _, v := range c.headerValue(2) {
				c.s.x.Response.Header.Add(name, v)
			}
			return 0
		},
		"clear_header": func(c call) int { c.beforeHead(); delHeader(&c.s.x.Response.Header, c.str(1, "header name")); return 0 },
		"set_headers": func(c call) int {
			c.beforeHead()
			c.eachHeader(1, c.answerHeader)
			return 0
		},
		"get_raw_body": getRawBody,
		"set_raw_body": setRawBody,
		"exit":         exit,
		"error":        exitError,
	}
}

func source(x *pdk.Exchange) string {
	switch x.Source {
	case pdk.SourceExit:
		return "exit"
	case pdk.SourceUpstream:
		return "service"
	}
	return "error"
}

// beforeHead allows what changes the head of the answer.
func (c call) beforeHead() {
	c.allow(mayAnswer)
	if c.s.x.Response.HeadSent {
		c.errorf("headers have already been sent")
	}
}

func (c call) status(n, least int) int {
	v, ok := c.Get(n).(glua.LNumber)
	if !ok {
		c.errorf("code must be a number")
	}
	if int(v) < least || v > 599 {
		c.errorf("code must be a number between %d and %d", least, 599)
	}
	return int(v)
}

func (c call) headerName(n int) string {
	v := c.Get(n)
	s, ok := v.(glua.LString)
	if !ok {
		c.errorf("invalid header name %q: got %s, expected string", v.String(), v.Type().String())
	}
	return string(s)
}

// headerValue is a string, number or boolean, or an array of them.
func (c call) headerValue(n int) []string {
	if s, ok := text(c.Get(n)); ok {
		c.s.value[0] = ops.SingleLine(s)
		return c.s.value[:]
	}
	values, problem := valuesOf(c.Get(n))
	if problem != "" {
		c.errorf("invalid header value for %q: got %s, expected array of string, string, number or boolean", c.Get(n-1).String(), problem)
	}
	return values
}

func valuesOf(v glua.LValue) (values []string, problem string) {
	if s, ok := text(v); ok {
		return []string{ops.SingleLine(s)}, ""
	}
	t, ok := v.(*glua.LTable)
	if !ok {
		return nil, v.Type().String()
	}
	for i := 1; i <= t.Len(); i++ {
		s, ok := text(t.RawGetInt(i))
		if !ok {
			return nil, "array with a " + t.RawGetInt(i).Type().String()
		}
		values = append(values, ops.SingleLine(s))
	}
	return values, ""
}

// eachHeader reads a table of headers.
func (c call) eachHeader(n int, fn func(name string, values []string)) {
	t, ok := c.Get(n).(*glua.LTable)
	if !ok {
		c.errorf("headers must be a table")
	}
	for key, v := t.Next(glua.LNil); key != glua.LNil; key, v = t.Next(key) {
		name, isName := key.(glua.LString)
		if !isName {
			c.errorf("invalid header name %q: got %s, expected string", key.String(), key.Type().String())
		}
		values, problem := valuesOf(v)
		if problem != "" {
			c.errorf("invalid header value for %q: got %s, expected array of string, string, number or boolean", string(name), problem)
		}
		fn(string(name), values)
	}
}

// answerHeader sets a header of the answer. Clients get hyphens where functions write underscores.
func (c call) answerHeader(name string, values []string) {
	setHeader(c, &c.s.x.Response.Header, pdk.Dashed(name), values)
}

func setHeader(c call, h *pdk.Header, name string, values []string) {
	if !ops.IsToken(name) {
		c.errorf("invalid header name %q", name)
	}
	if n := pdk.Dashed(name); pdk.EqualFold(n, "transfer-encoding") {
		c.s.log(c.k, levels["warn"], "manually setting Transfer-Encoding. Ignored.")
		return
	}
	if len(values) == 0 {
		h.Del(name)
		return
	}
	h.Set(name, values[0])
	for _, v := range values[1:] {
		h.Add(name, v)
	}
}

func delHeader(h *pdk.Header, name string) {
	h.Del(name)
	if n := pdk.Dashed(name); n != name {
		h.Del(n)
	}
}

func exit(c call) int {
	c.beforeHead()
	status := c.status(1, 100)
	body := c.Get(2)
	switch body.(type) {
	case *glua.LNilType, glua.LString, *glua.LTable:
	default:
		c.errorf("body must be a nil, string or table")
	}
	h := &c.s.x.Response.Header
	if text, ok := body.(glua.LString); c.s.x.Source == pdk.SourceUpstream && (!ok || string(text) != string(c.s.x.Response.Buffered)) {
		h.Del("Content-Encoding") // described the body that is being replaced
	}
	hasType := c.exitHeaders(3)
	if isCall(c.s.x) {
		body = c.callBody(status, body)
	} else if body == glua.LNil && c.s.phase != HeaderFilter {
		return c.leaveWith(func(x *pdk.Exchange) error { return x.ExitStatus(status) })
	}
	var b []byte
	switch v := body.(type) {
	case glua.LString:
		b = []byte(v)
	case *glua.LTable:
		encoded, err := lua.EncodeBody(c.LState, v, &c.s.numbers)
		if err != nil {
			c.errorf("body encoding failed while flushing response: %s", err.Error())
		}
		b = encoded
		if !hasType {
			h.Set("Content-Type", pdk.JSONType)
		}
	}
	if body != glua.LNil && !h.Has("Content-Type") {
		h.Set("Content-Type", "text/plain")
	}
	return c.leave(status, b)
}

// exitHeaders sets the headers of an answer, and tells whether its type is among them.
func (c call) exitHeaders(n int) (hasType bool) {
	switch c.Get(n).(type) {
	case *glua.LNilType:
	case *glua.LTable:
		c.eachHeader(n, func(name string, values []string) {
			hasType = hasType || pdk.EqualFold(pdk.Dashed(name), "content-type")
			if pdk.EqualFold(pdk.Dashed(name), "content-length") {
				return // it is what the body is
			}
			c.answerHeader(name, values)
		})
	default:
		c.errorf("headers must be a nil or table")
	}
	return hasType
}

// leave answers and ends the run.
func (c call) leave(status int, body []byte) int {
	return c.leaveWith(func(x *pdk.Exchange) error { return x.ExitBody(status, "", body) })
}

func (c call) leaveWith(answer func(x *pdk.Exchange) error) int {
	c.s.x.Response.Trailer.Reset()
	_ = answer(c.s.x)
	c.s.printed = c.s.printed[:0]
	lua.RunOf(c.LState).Exit(c.LState)
	return 0
}

func exitError(c call) int {
	c.beforeHead()
	status := c.status(1, 400)
	message := ""
	switch v := c.Get(2).(type) {
	case *glua.LNilType:
	case glua.LString:
		message = string(v)
	case *glua.LTable:
		b, err := lua.EncodeBody(c.LState, v, &c.s.numbers)
		if err != nil {
			c.errorf("could not JSON encode the error message: %s", err.Error())
		}
		message = string(b)
	default:
		c.errorf("message must be a nil, a string or a table")
	}
	c.s.x.Response.Header.Del("Content-Encoding")
	if !c.exitHeaders(3) {
		_ = c.s.x.Fail(status, message)
	} else if wanted := c.s.x.Response.Header.Get("Content-Type"); !c.s.x.FailAs(status, message, wanted) {
		c.errorf("no template found for MIME type %s", wanted)
	}
	lua.RunOf(c.LState).Exit(c.LState)
	return 0
}
