package proxy

import (
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/match/chain"
)

// visit returns the config to select at one of several steps of a plugin, or nil.
// config is the one that applies to the request's consumer. See chain.Visit.
//
//go:noinline
func (rc *requestContext) visit(step *plan.Step, config *plan.Instance) *plan.Instance {
	if step.Visit == chain.EarlyVisit {
		return rc.early.Choose(rc.x, step, config)
	}
	if step.Visit == chain.StageVisit {
		if config == nil || !step.Runs(config.Stage) {
			return nil
		}
		if step.Stage == chain.Refusal && rc.refusesAnonymous(config) {
			return nil // it keeps its place, so that limits count the guessing of keys
		}
		return config
	}

	early := rc.early.Of(step)
	if config == early {
		return nil
	}
	rc.deselectUnlessStarted(early)
	if config != nil && slices.Contains(rc.plugins, early) && early.SharesSlotsWith(config) {
		return nil // a second login has replaced a consumer whose own config has already run
	}
	return config
}

// deselectUnlessStarted drops a config that has not seen the request: one without an access phase, or a cache that
// waits. Any other keeps its later phases.
func (rc *requestContext) deselectUnlessStarted(i *plan.Instance) {
	at := slices.Index(rc.plugins, i)
	if at < 0 {
		return
	}

	started := rc.accessPhaseOf(i) != nil
	if i.Plugin.Caches {
		started = !rc.lookup.Remove(i)
	}
	if started {
		return
	}

	rc.responders = slices.DeleteFunc(rc.responders, func(r responder) bool { return r.config == i })
	rc.plugins = slices.Delete(rc.plugins, at, at+1)
	if at < rc.accessed {
		rc.accessed--
	}
	if rc.traced {
		rc.observer.Skip(i, "the consumer has another config")
	}
	if rc.explanation != nil {
		rc.explanation.RemovePlugin(i)
	}
}

// RepeatsPlugin implements counter.RepeatHost.
func (host *pluginHost) RepeatsPlugin() bool {
	rc := host.rc
	if rc.route == nil || !rc.route.Chain.Ordered || len(rc.plugins) == 0 {
		return false
	}
	last := len(rc.plugins) - 1
	running := rc.plugins[last]
	return slices.ContainsFunc(rc.plugins[:last], func(i *plan.Instance) bool {
		return i.Plugin == running.Plugin && i.IsLogOnly() == running.IsLogOnly()
	})
}
