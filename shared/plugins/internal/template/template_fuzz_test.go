package template

import (
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/runtimes/ops"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// FuzzTemplate checks that an expression that is evaluated in Go has the value that Lua gives it.
// Go also accepts some expressions that fail in Lua, such as a concatenation with a missing header.
func FuzzTemplate(f *testing.F) {
	for _, seed := range []string{
		`headers.host`, `headers.X_A`, `headers["x-a"] .. '-' .. 1`, `headers.none or headers.e or "b"`, `query_params.q`, `query_params['a b']`,
		`query_params.e or 1`, `query_params.f`, `uri_captures.id`, `uri_captures[ 1 ]`, `uri_captures[3] or 'x'`, `uri_captures.e or 'x'`,
		`consumer.username`, `consumer.custom_id or 0`, `"a)" .. "'"`, `'a\tb'`, `'\\'`, `010`, `1000000000000000`, `headers.x-a`, `#headers.host`, `'a`,
		`uri_captures.no or 'x'`,
	} {
		f.Add(seed)
	}

	f.Fuzz(func(t *testing.T, expression string) {
		var scripts []string
		parsed, err := Parse("$("+expression+")", &scripts)
		if err != nil || len(scripts) > 0 || len(parsed.parts) != 1 || len(expression) > 256 || len(parsed.claims) > 0 {
			return
		}
		if slices.ContainsFunc(slices.Concat(parsed.parts[0].alternatives...), func(o operand) bool {
			return strings.Contains(o.key, "-") && strings.Contains(expression, "."+o.key)
		}) {
			return // skip: Go reads headers.x-a as a header name, but Lua reads it as a subtraction
		}

		empty := &schema.Schema{Name: "reference", Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig()}}
		reference := &pdk.Plugin{Name: empty.Name, Schema: empty, Build: pdk.Build(func(env pdk.Env, _ struct{}) (pdk.Phases, error) {
			script, err := kit.Compile(env, empty.Name, "template", LuaChunk([]string{expression}))
			return pdk.Phases{Access: func(x *pdk.Exchange) error {
				s := &Scope{Exchange: x, Query: x.Upstream.RawQuery}
				s.header.CopyFrom(&x.Request.Header)
				got := parsed.Value(s)
				if want, err := script.Eval(x, ops.Access); err == nil && got != want.([]any)[0] {
					t.Errorf("$(%s): got %q, Lua gives %q", expression, got, want)
				}
				return nil
			}}, err
		})}

		p, err := pdktest.TryBuild(t, pdktest.Options{Plugin: reference})
		if err != nil {
			return
		}

		x := p.NewExchange(pdktest.Request{Path: "/old/7?q=a%26b+c&a+b=2&e=&f", Header: [][2]string{{"X-A", "1"}, {"E", ""}}})
		x.Captures = pdk.Captures{Names: []string{"", "id", "e", "no"}, Values: []string{"/old/7", "7", "", ""}, Absent: 1 << 3}
		x.Consumer = &entity.Consumer{Username: "bob"}
		x.Consumer.ID = "00000003-0000-4000-8000-000000000002"
		pdktest.Run(t, x, []*pdktest.Plugin{p}, func(*pdk.Exchange) pdktest.Response { return pdktest.Response{} })
	})
}
