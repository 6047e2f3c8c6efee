package luaplugin

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"

	glua "github.com/yuin/gopher-lua"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/runtimes/ops"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// handlerModule is what a handler.lua declares.
type handlerModule struct {
	priority int
	version  string
	role     pdk.Role
	phases   []ops.Phase
}

// handlerFactory returns what runs a plugin with one config.
type handlerFactory func(env pdk.Env, config json.RawMessage) (*kit.Handler, error)

// asTable returns the result of a plugin's file, such as "handler", or raises a Lua error.
func asTable(l *glua.LState, module glua.LValue, file string) glua.LValue {
	if module.Type() != glua.LTTable {
		l.Error(glua.LString(file+".lua must return a table"), 0)
	}
	return module
}

// readHandler reads the table of a handler.lua, or raises a Lua error.
func readHandler(l *glua.LState, module glua.LValue) (h handlerModule) {
	priority, ok := l.GetField(module, "PRIORITY").(glua.LNumber)
	if !ok {
		l.Error(glua.LString("handler.lua: PRIORITY must be a number"), 0)
	}
	h.priority = int(max(min(priority, math.MaxInt32), math.MinInt32)) // math.huge would overflow
	h.version = glua.LVAsString(l.GetField(module, "VERSION"))

	for phase := ops.Phase(1); phase != 0; phase <<= 1 {
		if glua.LVAsBool(l.GetField(module, phase.String())) {
			h.phases = append(h.phases, phase)
		}
	}

	role, err := ops.ParseRole(converter{}.fromLua(l, l.GetField(module, "SLUICE_ROLE"), 0))
	if err != nil {
		l.Error(glua.LString("handler.lua: SLUICE_ROLE: "+err.Error()), 0)
	}
	h.role = role
	return h
}

// plugin returns the plugin that the handler makes with a schema. source is the text of its code.
func (h handlerModule) plugin(s *schema.Schema, source string, newHandler handlerFactory) *pdk.Plugin {
	hasFilters := slices.Contains(h.phases, ops.HeaderFilter) || slices.Contains(h.phases, ops.BodyFilter)
	skipsCacheHits := hasFilters && kit.SkipsCacheHits(h.priority, source)

	p := &pdk.Plugin{Name: s.Name, Version: h.version, Priority: h.priority, Role: h.role, Schema: s}
	p.Build = func(env pdk.Env, config json.RawMessage) (pdk.Phases, error) {
		config, err := withDefaults(s, config)
		if err != nil {
			return pdk.Phases{}, err
		}

		built, err := buildPhases(env, h.phases, config, newHandler)
		built.SkipsCacheHits = skipsCacheHits
		return built, err
	}
	return p
}

// withDefaults gives a config the defaults of the fields that its schema has gained since it was stored, as the Admin API does.
func withDefaults(s *schema.Schema, config json.RawMessage) (json.RawMessage, error) {
	o, err := schema.DecodeObject(config)
	if err != nil {
		return nil, fmt.Errorf("decode config: %w", err)
	}
	fillAbsent(o, s.Read(schema.Object{"config": schema.Clone(o)})["config"])
	return schema.EncodeJSON(o)
}

// fillAbsent copies the members that stored lacks from shown, at any depth.
func fillAbsent(stored, shown any) {
	switch stored := stored.(type) {
	case schema.Object:
		members, _ := shown.(schema.Object)
		for name, value := range members {
			if stored[name] == nil {
				stored[name] = value
			} else {
				fillAbsent(stored[name], value)
			}
		}
	case []any:
		elements, _ := shown.([]any)
		for i := range min(len(stored), len(elements)) {
			fillAbsent(stored[i], elements[i])
		}
	}
}

func buildPhases(env pdk.Env, phases []ops.Phase, config []byte, newHandler handlerFactory) (p pdk.Phases, err error) {
	if env.Validating() {
		return p, nil // the schema has already validated the config
	}
	if config, err = ops.PluginConfig(env, config); err != nil {
		return p, err
	}

	h, err := newHandler(env, config)
	if err != nil {
		return p, err
	}

	var log func(x *pdk.Exchange) error
	for phase, into := range map[ops.Phase]*func(x *pdk.Exchange) error{
		ops.Certificate: &p.Certificate, ops.Rewrite: &p.Rewrite, ops.Access: &p.Access, ops.Preread: &p.Preread,
		ops.Response: &p.Response, ops.HeaderFilter: &p.HeaderFilter, ops.Log: &log,
	} {
		if slices.Contains(phases, phase) {
			*into = h.Phase(phase)
		}
	}

	if slices.Contains(phases, ops.BodyFilter) {
		slot := env.Slot()
		p.BodyFilter = func(x *pdk.Exchange, piece []byte, last bool) ([]byte, error) {
			return h.Filter(x, kit.CollectedIn(x, slot), piece, last)
		}
	}

	if log != nil {
		p.Log = func(x *pdk.Exchange) {
			if err := log(x); err != nil {
				env.Logger().Error("plugin failed", "phase", "log", "plugin_id", env.PluginID(), "error", err)
			}
		}
	}

	ops.BufferForResponse(&p)
	return p, nil
}
