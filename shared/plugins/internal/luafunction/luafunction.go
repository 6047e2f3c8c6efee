// Package luafunction is the engine of the pre-function and post-function plugins, which run Lua code before and
// after all other plugins. A chunk runs for every request. If it returns a function, that function is
// cached with its upvalues and runs instead.
//
// The code has the API of shared/runtimes/lua/kit and the limits of shared/runtimes/lua. An error in the rewrite, access
// or header filter phase is logged and causes a 500.
package luafunction

import (
	"errors"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/runtimes/ops"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// NewPlugin returns a plugin that runs the Lua code in its config.
func NewPlugin(name string, priority int, role pdk.Role) *pdk.Plugin {
	return &pdk.Plugin{
		Name:      name,
		Priority:  priority,
		Role:      role,
		Schema:    newSchema(name),
		LuaFields: []string{"*"},
		Traits: trait.Plugin{
			Cloneable: true,

			SendsSecrets:     trait.ToService,
			SecretSources:    []string{"rewrite", "access"},
			ReachesOnlyByLua: true,
			ChangesOnlyByLua: true,
			SecretAccess:     trait.Redirects,
			NoGuard:          true,
		},
		Build: pdk.Build(func(env pdk.Env, c config) (pdk.Phases, error) { return build(env, name, priority, c) }),
	}
}

func newSchema(name string) *schema.Schema {
	phases := []string{"certificate", "rewrite", "access", "header_filter", "body_filter", "log"}
	fields := make([]schema.Field, len(phases))
	paths := make([]string, len(phases))

	for i, phase := range phases {
		element := schema.Field{Type: schema.String, NotRequired: true, Check: func(v any) error {
			source, ok := v.(string)
			if !ok {
				return nil
			}
			if err := lua.Check(source); err != nil {
				return errors.New("error parsing " + name + ": " + err.Error())
			}
			return nil
		}}

		fields[i] = schema.Field{
			Name:     phase,
			Type:     schema.Array,
			Elements: &element,
			Default:  []any{},
			Required: true,
			// Lua code can read secrets with kong.vault, and it runs in VMs that all routes share
			Reach:       schema.ReachEnvironment | schema.ReachAllTraffic,
			Description: phaseDescriptions[phase],
		}
		paths[i] = "config." + phase
	}

	for _, phase := range []string{"ws_handshake", "ws_client_frame", "ws_upstream_frame", "ws_close"} {
		fields = append(fields, schema.ArrayOf(schema.Field{Type: schema.String}).Named(phase).AsUnsupported().AsExtra())
	}

	return &schema.Schema{
		Name:      name,
		Slow:      schema.Always, // compiling Lua takes about a millisecond per few lines
		Fields:    []schema.Field{schema.NoConsumer(), schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...), schema.PluginConfig(fields...)},
		Checks:    []schema.EntityCheck{{AtLeastOneOf: paths}},
		Normalize: func(o schema.Object) error { return checkSize(o, paths) },
	}
}

// checkSize limits the total size of the sources before any of them is compiled.
func checkSize(o schema.Object, paths []string) error {
	var sources []string
	for _, path := range paths {
		list, _ := schema.Get(o, path).([]any)
		for _, v := range list {
			source, _ := v.(string)
			sources = append(sources, source)
		}
	}
	if err := lua.CheckSize(sources...); err != nil {
		return schema.Violate("config", err.Error())
	}
	return nil
}

type config struct {
	Certificate  []string `json:"certificate"`
	Rewrite      []string `json:"rewrite"`
	Access       []string `json:"access"`
	HeaderFilter []string `json:"header_filter"`
	BodyFilter   []string `json:"body_filter"`
	Log          []string `json:"log"`
}

func build(env pdk.Env, name string, priority int, c config) (phases pdk.Phases, err error) {
	compile := func(phase string, sources []string) (functions []*kit.Function) {
		for _, source := range sources {
			f, compileErr := kit.Compile(env, name, phase, source)
			if compileErr != nil {
				if err == nil {
					err = schema.Violate("config."+phase, "error parsing "+name+": "+compileErr.Error())
				}
				return nil
			}
			functions = append(functions, f)
		}
		return functions
	}

	phases.Certificate = phaseHandler(compile("certificate", c.Certificate), ops.Certificate)
	phases.Rewrite = phaseHandler(compile("rewrite", c.Rewrite), ops.Rewrite)
	phases.Access = phaseHandler(compile("access", c.Access), ops.Access)
	phases.HeaderFilter = phaseHandler(compile("header_filter", c.HeaderFilter), ops.HeaderFilter)

	if functions := compile("body_filter", c.BodyFilter); len(functions) > 0 {
		slot := env.Slot()
		phases.BodyFilter = func(x *pdk.Exchange, chunk []byte, last bool) ([]byte, error) {
			return kit.Filter(functions, x, kit.CollectedIn(x, slot), chunk, last)
		}
	}
	phases.SkipsCacheHits = kit.SkipsCacheHits(priority, strings.Join(slices.Concat(c.HeaderFilter, c.BodyFilter), "\n"))

	if log := phaseHandler(compile("log", c.Log), ops.Log); log != nil {
		logger := env.Logger()
		phases.Log = func(x *pdk.Exchange) {
			if failure := log(x); failure != nil {
				logger.Error("function failed", "phase", "log", "plugin_id", env.PluginID(), "error", failure)
			}
		}
	}

	return phases, err
}

// phaseHandler returns a handler that runs the functions in order, or nil if there are none.
func phaseHandler(functions []*kit.Function, phase ops.Phase) func(x *pdk.Exchange) error {
	if len(functions) == 0 {
		return nil
	}
	return func(x *pdk.Exchange) error {
		for _, f := range functions {
			if err := f.Run(x, phase); err != nil {
				return err
			}
			if x.Exited() {
				return nil
			}
		}
		return nil
	}
}
