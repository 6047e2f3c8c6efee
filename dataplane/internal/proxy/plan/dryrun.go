package plan

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/hostenv"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
)

// WouldHold is an entity that a start would hold back.
type WouldHold struct {
	config.Held

	// LacksSecret is set if the entity, or a certificate that it needs, has an unresolved vault reference.
	LacksSecret bool
}

// DryRun builds a whole configuration, and returns what a start would hold back and leave out. It reads
// secrets, but opens no port, starts no plugin and probes no target. The builder cannot serve afterwards.
func (b *Builder) DryRun(ctx context.Context, entities []config.Change) (held []WouldHold, leftOut []config.EntityError, err error) {
	o := b.options
	o.Adapt = func(p *pdk.Plugin) *pdk.Plugin {
		validator := *p
		validator.Build = func(env pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
			return p.Instantiate(validating(env), raw)
		}
		return &validator
	}

	o.Lua = nil
	o.Sockets = nil
	o.Logger = nil
	dry := New(o)
	dry.dryRun = true
	entities = slices.DeleteFunc(slices.Clone(entities), func(c config.Change) bool { return c.Kind == "targets" })
	leftOut, err = dry.Apply(ctx, config.Update{Full: true, Changes: entities})
	p := dry.Current()

	list, _ := p.HeldBack()
	for _, e := range list {
		held = append(held, WouldHold{e, p.lacksSecret(e.Kind, e.ID)})
	}
	return held, leftOut, err
}

func (p *Plan) lacksSecret(kind, id string) bool {
	if p.withSecrets[kind+"/"+id].unresolvedFailure() != nil {
		return true
	}

	var certificates []string
	switch kind {
	case "services":
		if e := getEntity[entity.Service](p, kind, id); e != nil {
			certificates = []string{entity.RefID(e.ClientCertificate)}
		}
	case "upstreams":
		if e := getEntity[entity.Upstream](p, kind, id); e != nil {
			certificates = []string{entity.RefID(e.ClientCertificate)}
		}
	case "listeners":
		if e := getEntity[entity.Listener](p, kind, id); e != nil {
			certificates = e.Certificates
		}
	}

	return slices.ContainsFunc(certificates, func(id string) bool { return p.lacksSecret("certificates", id) })
}

// validating returns an environment in which plugins open nothing, as on the control plane.
func validating(env pdk.Env) pdk.Env { return hostenv.Validating(env.Logger(), kit.PoolOf(env)) }
