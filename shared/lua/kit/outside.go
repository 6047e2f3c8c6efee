package kit

import (
	"crypto/tls"
	"errors"
	"fmt"
	"slices"
	"strings"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/lua"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/ops"
	"github.com/sluice-gateway/sluice/shared/pdk/record"
)

// Caller calls functions of the kit by their names, for a plugin that runs in another process.
// What it shares with functions in Lua (kong.ctx.shared) is the same. It is safe for concurrent
// use.
type Caller struct {
	pool  *lua.Pool
	scope *Scope
}

// NewCaller makes the caller of one config.
func NewCaller(env pdk.Env, plugin string) *Caller {
	return &Caller{pool: env.Lua(), scope: &Scope{Plugin: plugin, ID: env.PluginID()}}
}

// Call calls a function such as kong.request.get_header. Arguments and results are nil, bool,
// float64, string, []any, map[string]any, or map[any]any where a table has keys of both kinds.
// Bodies may also hold int64, uint64 and, in results, []byte.
// ended tells that the function has answered the request: whoever called it has no more to say.
func (c *Caller) Call(x *pdk.Exchange, phase Phase, name string, args []any) (results []any, ended bool, err error) {
	err = onMachine(c.pool, x, func(s *session, r *lua.Run) error {
		s.phase, s.plugin = phase, c.scope
		l := r.State()
		fn := function(l, name)
		if fn == glua.LNil {
			return ErrNoFunction
		}
		values, err := s.arguments(r, name, args)
		if err != nil {
			return err
		}
		out := converter{l: l, numbers: &s.numbers, body: strings.HasSuffix(name, ".get_body")}
		returned, err := r.Apply(fn, values...)
		for _, v := range returned {
			value, err := out.fromLua(v, 0)
			if err != nil {
				return err
			}
			results = append(results, value)
		}
		ended = r.Exited()
		s.takeGroups()
		return err
	})
	if err != nil {
		return nil, false, fmt.Errorf("%s: %w", name, err)
	}
	return results, ended, nil
}

// arguments copies the arguments of a function into the VM.
func (s *session) arguments(r *lua.Run, function string, args []any) (values []glua.LValue, err error) {
	values = make([]glua.LValue, len(args))
	limit := r.Do(func(l *glua.LState) {
		for i := 0; i < len(args) && err == nil; i++ {
			body := i == 0 && function == "kong.service.request.set_body" || i == 1 && function == "kong.response.exit"
			values[i], err = converter{l: l, numbers: &s.numbers, body: body}.toLua(args[i], 0)
		}
	})
	return values, errors.Join(err, limit)
}

// outsideFunctions is where a machine keeps those functions that only callers from outside need.
const outsideFunctions = "sluice.outside"

// function finds a function by its path, nil when there is none.
func function(l *glua.LState, name string) glua.LValue {
	if own, ok := l.G.Registry.RawGetString(outsideFunctions).(*glua.LTable); ok {
		if fn := own.RawGetString(name); fn != glua.LNil {
			return fn
		}
	}
	path, ok := strings.CutPrefix(name, "kong.")
	if !ok {
		return glua.LNil
	}
	v := l.G.Global.RawGetString("kong")
	for part := range strings.SplitSeq(path, ".") {
		t, ok := v.(*glua.LTable)
		if !ok {
			return glua.LNil
		}
		v = t.RawGetString(part)
	}
	switch v := v.(type) {
	case *glua.LFunction:
		return v
	case *glua.LTable:
		if l.GetMetaField(v, "__call") != glua.LNil {
			return v
		}
	}
	return glua.LNil
}

// outsideMethods stand for what functions in Lua read and write as fields.
func outsideMethods() map[string]method {
	get := func(table func(c call) *glua.LTable) method {
		return func(c call) int {
			c.Push(c.GetTable(table(c), c.Get(1)))
			return 1
		}
	}
	set := func(table func(c call) *glua.LTable) method {
		return func(c call) int {
			if c.Get(1) == glua.LNil {
				c.errorf("the key must not be nil")
			}
			table(c).RawSet(c.Get(1), c.Get(2))
			return 0
		}
	}
	return map[string]method{
		"kong.ctx.shared.get": get(call.shared), "kong.ctx.shared.set": set(call.shared),
		"kong.nginx.get_ctx": get(call.ngxCtx), "kong.nginx.set_ctx": set(call.ngxCtx),
		"kong.nginx.get_var": func(c call) int {
			if v, ok := ops.Variable(c.s.x, c.str(1, "variable name")); ok {
				return c.give(v)
			}
			return c.giveNil()
		},
		"kong.nginx.req_start_time": func(c call) int { return c.giveNumber(float64(c.s.x.Start.UnixMilli()) / 1000) },
		"kong.nginx.get_tls1_version_str": func(c call) int {
			if v := c.s.x.Request.TLSVersion; v != 0 {
				return c.give(strings.Replace(strings.Replace(tls.VersionName(v), "TLS ", "TLSv", 1), "v1.0", "v1", 1))
			}
			return c.giveNil()
		},
		"kong.log.serialize": func(c call) int {
			c.allow(Log)
			if c.s.record != "" {
				return c.give(c.s.record)
			}
			return c.give(string(record.Append(nil, c.s.x)))
		},
	}
}

// Follow gives later, a copy that outlives x, what plugins of x share, and the record of x.
func Follow(later, x *pdk.Exchange) {
	to := sessionOf(later)
	to.record = string(record.Append(nil, x))
	if body := ops.BodyInMemory(x); len(body) <= pdk.DefaultBodyBuffer {
		later.Request.Buffered = slices.Clone(body) // for $request_body
	}
	from, ok := x.Script.(*session)
	if !ok || from.shared == nil && from.ctx == nil {
		return
	}
	to.machine, to.shared, to.ctx = from.machine, from.shared, from.ctx
	to.machine.Lock()
	defer to.machine.Unlock()
	for _, t := range []*glua.LTable{to.shared, to.ctx} {
		if t != nil {
			to.machine.Keep(t)
		}
	}
}
