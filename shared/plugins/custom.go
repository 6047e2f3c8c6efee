package plugins

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/headerwatch"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/luaplugin"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// guardCustomPlugins wraps the custom plugins of a new registry, and the bundled plugins that a custom one may replace,
// in the checks below.
func (r *Registry) guardCustomPlugins(log hclog.Logger) {
	guarded := slices.Clone(r.Ordered())
	for i, p := range guarded {
		if IsReserved(p.Name) {
			continue
		}

		bundled := Bundled().ByName(p.Name)
		custom := p != bundled
		if custom && bundled != nil {
			log.Info("a custom plugin replaces the bundled one", "plugin", p.Name)
		}
		if custom {
			p = guardingCustom(p)
		}

		if bundled != nil {
			p = refusingForeignConfigs(p)
		}
		guarded[i] = p
	}

	r.Set = r.Select(guarded)
}

// guardingCustom returns a copy of p with the checks that all custom code gets.
func guardingCustom(p *pdk.Plugin) *pdk.Plugin {
	if p.Role == pdk.RoleAuthentication {
		p = requiringCaller(p)
	}
	return watchingHeaders(p)
}

// LoadUploaded returns the plugin of an entity of custom_plugins; see pluginset.NewDefiner.
func (r *Registry) LoadUploaded(e *entity.CustomPlugin) (*pdk.Plugin, error) {
	if r.refusesUploads {
		return nil, schema.Violate("handler", "the setting custom_plugin_streaming_enabled is off")
	}

	p, err := luaplugin.LoadUploaded(r.lua.Sandbox, e)
	if errors.Is(err, lua.ErrTime) {
		return nil, fmt.Errorf("%w; %w", err, pluginset.ErrTryAgain)
	}
	if err != nil {
		return nil, err
	}
	return guardingCustom(p), nil
}

// watchingHeaders returns a copy of p that records which request headers it sets, so that the AI proxies can forward
// a provider key that p has added.
func watchingHeaders(p *pdk.Plugin) *pdk.Plugin {
	watch := headerwatch.Phase
	if p.Role == pdk.RoleAuthentication {
		watch = headerwatch.AuthenticationPhase
	}
	watched := *p
	watched.Build = func(env pdk.Env, config json.RawMessage) (pdk.Phases, error) {
		phases, err := p.Build(env, config)
		phases.Rewrite = watch(phases.Rewrite)
		phases.Access = watch(phases.Access)
		return phases, err
	}
	return &watched
}

// requiringCaller returns a copy of an authentication plugin that marks the caller as unknown if the plugin sets no identity.
func requiringCaller(p *pdk.Plugin) *pdk.Plugin {
	guarded := *p
	guarded.Build = func(env pdk.Env, config json.RawMessage) (pdk.Phases, error) {
		phases, err := p.Build(env, config)
		if phases.Access != nil {
			phases.Access = markingUnnamedCaller(phases.Access)
		} else if phases.Rewrite != nil {
			phases.Rewrite = markingUnnamedCaller(phases.Rewrite)
		}
		return phases, err
	}
	return &guarded
}

func markingUnnamedCaller(phase func(x *pdk.Exchange) error) func(x *pdk.Exchange) error {
	return func(x *pdk.Exchange) error {
		before := x.AppendCaller(make([]byte, 0, 256))
		err := phase(x)
		if bytes.Equal(before, x.AppendCaller(make([]byte, 0, 256))) {
			x.MarkCallerUnknown()
		}
		return err
	}
}
