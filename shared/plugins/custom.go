package plugins

import (
	"bytes"
	"encoding/json"
	"slices"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/internal/headerwatch"
	"github.com/sluice-gateway/sluice/shared/pdk"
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
		if custom && p.Role == pdk.RoleAuthentication {
			p = requiringCaller(p)
		}
		if custom {
			p = watchingHeaders(p)
		}

		if bundled != nil {
			p = refusingForeignConfigs(p)
		}
		guarded[i] = p
	}

	r.Set = r.Select(guarded)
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
