package kong

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"net/http"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

const globalTranslator = "global-plugin"

// Translators translate global plugins, vaults, consumers and consumer groups.
var Translators = []*graph.Translator{
	graph.NewTranslator(globalTranslator, kinds.KongClusterPlugin, translateGlobalPlugin),
	graph.NewTranslator("global-plugin-class", kinds.KongClusterPlugin, reportClasslessGlobal),
	graph.NewTranslator("vault", kinds.KongVault, translateVault),
	graph.NewTranslator("consumer", kinds.KongConsumer, translateConsumer),
	graph.NewTranslator("consumer-group", kinds.KongConsumerGroup, func(v *graph.View, g *kinds.ConsumerGroup) {
		if inClass(v, g) {
			consumerGroup.Call(v, graph.NameOf(g))
		}
	}),
	graph.NewTranslator("plugin-label", kinds.KongPlugin, func(v *graph.View, p *kinds.Plugin) {
		if p.Labels["global"] == "true" && inClass(v, p) {
			v.Warn(kinds.KongPlugin.Ref(p), "IgnoredLabel", "the label global has no effect on a KongPlugin; use a KongClusterPlugin")
		}
	}),
}

func isGlobal(p *kinds.Plugin) bool { return p.Namespace == "" && p.Labels["global"] == "true" }

// globalPlugins indexes the enabled global plugins by the plugin that they configure.
var globalPlugins = graph.NewIndex(kinds.KongClusterPlugin, func(p *kinds.Plugin) []string {
	if !isGlobal(p) || p.Disabled {
		return nil
	}
	return []string{p.Plugin}
})

// brokenGlobals holds the names of the invalid global plugins that refuse all requests.
var brokenGlobals graph.Fact[struct{}, string]

// BrokenGlobal returns the name of an invalid global plugin that refuses all requests.
func BrokenGlobal(g *graph.Graph) (name string, found bool) { return brokenGlobals.Any(g, struct{}{}) }

func translateGlobalPlugin(v *graph.View, object *kinds.Plugin) {
	if !isGlobal(object) || !inClass(v, object) {
		return
	}

	p := loadPlugin.Call(v, graph.NameOf(object))
	if graph.IsUnsupported(v.Rejection()) {
		p.err = v.Rejection()
	}

	winner := oldestInClass(v, globalPlugins.List(v, object.Plugin))
	switch {
	case object.Disabled:
	case winner != nil && winner.Name != object.Name:
		p.err = fmt.Errorf("the older KongClusterPlugin %s already configures %s globally", winner.Name, object.Plugin)
	case p.err != nil:
		p.err = handleInvalidGlobal(v, object, p)
	case object.Plugin == denyPlugin && len(brokenGlobals.Values(v, struct{}{})) > 0:
		p.err = errors.New("suspended while an invalid global plugin refuses all requests")
	case v.Rejection() == nil:
		v.Add("plugin", p.entity)
	case object.InstanceName != "":
		// Any other rejection is for a unique value. Either the Admin API has configured this
		// plugin globally, or the instance name is taken, which must not keep the plugin from running.
		p.entity.Fields = maps.Clone(p.entity.Fields)
		delete(p.entity.Fields, "instance_name")
		v.Add("plugin", p.entity)
	}

	reportPlugin(v, object, cmp.Or(p.err, v.Rejection()))
}

// handleInvalidGlobal applies the first possible fallback for an invalid global plugin, and returns the
// plugin's error with its consequence.
func handleInvalidGlobal(v *graph.View, object *kinds.Plugin, p plugin) error {
	if kept := v.Keep("plugins", "plugin"); kept {
		return fmt.Errorf("the last valid version stays in effect: %w", p.err)
	}
	if p.optional || v.Config().PluginRole(object.Plugin) == pdk.RoleOptional {
		return fmt.Errorf("requests are served without this plugin: %w", p.err)
	}
	if waiting := awaitGlobal(v, object, p.err); waiting {
		return fmt.Errorf("existing routes are served without this plugin, and new or changed ones are refused: %w", p.err)
	}

	brokenGlobals.Publish(v, struct{}{}, object.Name)
	denyAll(v, object)
	return fmt.Errorf("all requests are refused until this global plugin is fixed, disabled or deleted: %w", p.err)
}

// denyAll refuses all requests. There can be only one global request-termination plugin, so the first
// of the broken plugins adds it.
func denyAll(v *graph.View, object *kinds.Plugin) {
	for name := range brokenGlobals.Values(v, struct{}{}) {
		if name < object.Name {
			return
		}
	}
	deny(v, "", "", "", http.StatusInternalServerError)
}
