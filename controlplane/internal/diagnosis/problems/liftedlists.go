package problems

import (
	"fmt"
	"reflect"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog/reject"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// This file refuses the narrower config in those cases of replacedDenial that nobody means. The broader one is never
// refused, because it only adds protection.

// keptList is one of a plugin's Traits.Denials that a narrower config may not drop.
type keptList struct {
	field string
	// effect ends a sentence about the narrower config, and fix says what to write.
	effect, fix string
}

var (
	keptAllowList = keptList{
		"config.allow",
		"so it admits the clients that the allow list of that one keeps out",
		"Configs are not merged, so repeat that list here.",
	}
	keptRemovals = keptList{
		"config.remove.headers",
		"so it passes on headers which that one removes",
		"Configs are not merged, so repeat those headers here.",
	}
	// keptLists is keyed by plugin.
	keptLists = map[string]keptList{
		"ip-restriction":               keptAllowList,
		"geo-restriction":              keptAllowList,
		"request-transformer":          keptRemovals,
		"request-transformer-advanced": keptRemovals,
	}
)

// noteList records a config of a plugin in keptLists.
func (c *clashes) noteList(out, stored schema.Object) reject.Verdict {
	if _, isKept := keptLists[c.plugins.Original(schema.GetString(out, "name"))]; !isKept {
		return nil
	}
	own := c.inspectList(out)
	if own == nil {
		return nil
	}
	if !own.denials.hasOwner() {
		c.configs[configName{own.name, own.config.Scope}] = own
	}
	if own.denials.isGlobal() || allows(out, replacedDenial) {
		return nil
	}

	before := c.inspectList(stored)
	if before != nil && (before.name != own.name || before.config.Scope != own.config.Scope) {
		before = nil
	}
	isUnchanged := before != nil && before.config.Traffic == own.config.Traffic && reflect.DeepEqual(out["config"], stored["config"])
	if isUnchanged {
		return nil
	}
	return func() (*reject.Mistake, error) { return c.findLiftedList(own, before) }
}

// inspectList returns nil for a config that is missing or not enforced.
func (c *clashes) inspectList(o schema.Object) *summary {
	if !isEnforced(o) {
		return nil
	}
	s := &summary{ref: ref{kindPlugins, text(o, "id")}, route: text(o, "route.id"), service: text(o, "service.id")}
	s.inspectPlugin(o, c.plugins)
	s.inspectDenials(o, c.plugins.Declared(s.name))
	if s.denials == nil { // a custom plugin has taken the name
		return nil
	}
	return s
}

// findLiftedList compares own with the configs that would run without it. What its stored version, before, has dropped
// already passes, so that it blocks no other edit. before may be nil.
func (c *clashes) findLiftedList(own, before *summary) (*reject.Mistake, error) {
	places := []chain.Place{{Service: own.service, Traffic: own.config.Traffic}}
	if own.route != "" {
		var err error
		if places, err = c.placesOf(own.route); err != nil {
			return nil, err
		}
	}

	kept := keptLists[c.plugins.Original(own.name)]
	for _, at := range places {
		broader, err := c.runsWithout(own, at)
		if err != nil {
			return nil, err
		}
		if broader == nil || !own.liftsAt(at, broader, kept) || before.liftsAt(at, broader, kept) {
			continue
		}

		message := fmt.Sprintf("this config runs in place of %s, %s", describeScope(broader), kept.effect)
		m := refusal{finding: finding{replacedDenial, message}, path: kept.field}.asMistake(withCloneOffer(kept.fix, own.config.Plugin))
		m.OtherPlugin = broader.id
		return &m, nil
	}
	return nil, nil
}

// liftsAt reports whether a config, which may be nil, drops the kept list of a broader one at a place.
func (s *summary) liftsAt(at chain.Place, broader *summary, kept keptList) bool {
	if s == nil || !s.config.AppliesAt(at) || !s.config.Replaces(broader.config) {
		return false
	}
	for i, declared := range s.denials.plugin.Traits.Denials {
		if declared.Field == kept.field {
			return s.denials.dropsList(broader.denials, i)
		}
	}
	return false
}

// runsWithout returns the config for all callers that would run at a place if own were not there, or nil.
func (c *clashes) runsWithout(own *summary, at chain.Place) (*summary, error) {
	var others []*chain.Config[*summary]
	for _, scope := range at.Scopes() {
		other, err := c.config(configName{own.name, scope})
		if err != nil {
			return nil, err
		}
		if other != nil && other != own && !slices.Contains(others, other.config) {
			others = append(others, other.config)
		}
	}

	steps := chain.Select(at, others)
	if len(steps) == 0 {
		return nil, nil
	}
	return steps[0].Base.Value, nil
}

// config returns an enforced config as the write leaves it, or nil.
func (c *clashes) config(name configName) (*summary, error) {
	if s, known := c.configs[name]; known {
		return s, nil
	}

	o, err := c.retained.Config(name.plugin, name.scope)
	if err != nil {
		return nil, err
	}
	if c.written[schema.GetString(o, "id")] { // the write has moved or disabled it
		o = nil
	}
	c.configs[name] = c.inspectList(o)
	return c.configs[name], nil
}

func describeScope(config *summary) string {
	switch {
	case config.route != "":
		return "the " + config.name + " of the route"
	case config.service != "":
		return "the " + config.name + " of the service"
	}
	return "the global " + config.name
}
