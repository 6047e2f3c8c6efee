package sandbox

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/process/command"
	"github.com/sluice-gateway/sluice/shared/runtimes/hostenv"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Adapt returns the configuration without mirrors, active health checks and skipped plugins, and with local stores in place of remote ones.
func (s *Sandbox) Adapt(registry *pluginset.Set, definer *pluginset.Definer, entities []command.StoredEntity) (changes []config.Change, err error) {
	var sources []pluginset.Source
	for _, e := range entities {
		if entity.DefinesPlugins(e.Kind) {
			sources = append(sources, pluginset.Source{Kind: e.Kind, ID: e.ID, Body: string(e.Body)})
		}
	}
	registry = registry.At(definer.Resolve(nil, sources))

	for _, e := range entities {
		o, err := schema.DecodeObject(e.Body)
		if err != nil {
			return nil, fmt.Errorf("decode %s %s: %w", e.Kind, e.ID, err)
		}

		name := schema.GetString(o, "name")
		switch e.Kind {
		case "route_mirrors":
			s.Note("requests were not mirrored")
			continue
		case "upstreams":
			checks, _ := o["healthchecks"].(schema.Object)
			delete(checks, "active")
		case "plugins":
			offline := registry.Declared(name).Offline
			if offline.Skip || slices.Contains(s.o.SkipPlugins, name) {
				s.Note("%s did not run", name)
				continue
			}
			s.useLocalStore(name, offline, o)
		}

		body, err := pdk.EncodeJSON(o)
		if err != nil {
			return nil, fmt.Errorf("encode %s %s: %w", e.Kind, e.ID, err)
		}
		changes = append(changes, config.Change{Op: config.Put, Kind: e.Kind, ID: e.ID, Body: body})
	}
	return changes, nil
}

func (s *Sandbox) useLocalStore(name string, offline pdk.Offline, plugin schema.Object) {
	if offline.StoreField == "" {
		return
	}
	fields, _ := plugin["config"].(schema.Object)
	if store := schema.GetString(fields, offline.StoreField); store != "" && store != offline.LocalStore {
		s.Note("%s used %s %s instead of %s", name, offline.StoreField, offline.LocalStore, store)
		fields[offline.StoreField] = offline.LocalStore
		delete(fields, "sync_rate")
		delete(fields, "redis") // its password may be in a vault
	}
}

// ConfigurePlans makes a plan builder open no ports, read no remote vaults and stop the rate limiters' clock.
func (s *Sandbox) ConfigurePlans(registry *pluginset.Set, o *plan.Options) {
	o.Sockets = nil
	o.Secrets = &secrets{Secrets: o.Secrets, given: s.o.Secrets}
	o.Adapt = func(p *pdk.Plugin) *pdk.Plugin {
		if registry.Declared(cmp.Or(p.Traits.CloneOf, p.Name)).Offline.StopClock {
			return withStoppedClock(p)
		}
		return p
	}
}

// limiterTime is in the future, so that counters do not expire.
var limiterTime = time.Date(2100, time.January, 1, 0, 0, 0, 0, time.UTC)

// withStoppedClock returns a rate limiter whose windows cannot end between two cases.
func withStoppedClock(p *pdk.Plugin) *pdk.Plugin {
	stopped := *p
	stopped.Build = func(env pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
		phases, err := p.Build(env, raw)
		if access := phases.Access; access != nil {
			phases.Access = func(x *pdk.Exchange) error {
				start := x.Start
				defer func() { x.Start = start }()
				x.Start = limiterTime
				return access(x)
			}
		}
		return phases, err
	}
	return &stopped
}

// secrets resolves references from the given values, or else from the environment and files.
type secrets struct {
	plan.Secrets

	given  map[string]string
	vaults map[string]*entity.Vault
}

func (s *secrets) Configure(vaults map[string]*entity.Vault) map[string]bool {
	s.vaults = vaults
	return s.Secrets.Configure(vaults)
}

func (s *secrets) Use(reference string) (string, error) {
	if value, ok := s.given[reference]; ok {
		return value, nil
	}
	r, err := schema.ParseReference(reference)
	if err != nil {
		return "", err
	}
	kind := r.Vault
	if v := s.vaults[r.Vault]; v != nil {
		kind = v.Name
	}
	if !slices.Contains([]string{"env", "file", "fs"}, kind) {
		return "", fmt.Errorf("%w; give its value under secrets in the cases file", errNoNetwork)
	}
	return s.Secrets.Use(reference)
}

// Control returns a plugin's client of the control plane, which is always unreachable.
func (s *Sandbox) Control(plugin string) pdk.Control { return control{sandbox: s, plugin: plugin} }

type control struct {
	hostenv.NoControl

	sandbox *Sandbox
	plugin  string
}

func (c control) Write(context.Context, ...pdk.EntityWrite) error {
	c.sandbox.Note("%s could not store data, because tests have no control plane", c.plugin)
	return pdk.ErrControlPlaneUnreachable
}
