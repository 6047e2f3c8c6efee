package plan

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/config"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// DryRun builds a whole configuration, and returns what a start would hold back and leave out. It reads
// secrets, but opens no port, starts no plugin and probes no target. The builder cannot serve afterwards.
func (b *Builder) DryRun(ctx context.Context, entities []config.Change) (held []config.Held, leftOut []config.EntityError, err error) {
	o := b.options
	o.Plugin = func(name string) (*pdk.Plugin, bool) {
		p, ok := b.options.Plugin(name)
		if !ok {
			return nil, false
		}
		validator := *p
		validator.Build = func(env pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
			return p.Instantiate(validating(env), raw)
		}
		return &validator, true
	}
	o.Lua = nil
	o.Sockets = nil
	o.Logger = nil
	dry := New(o)
	dry.dryRun = true
	entities = slices.DeleteFunc(slices.Clone(entities), func(c config.Change) bool { return c.Kind == "targets" })
	leftOut, err = dry.Apply(ctx, config.Update{Full: true, Changes: entities})
	held, _ = dry.Current().HeldBack()
	return held, leftOut, err
}

// validating returns an environment in which plugins open nothing, as on the control plane.
func validating(env pdk.Env) pdk.Env { return pdk.ValidatingEnv(env.Logger(), env.Lua()) }
