package proxy

import (
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/redact"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// conditionMet reports whether a plugin instance has no condition or one that is true. If evaluation
// fails, it returns false and fails the request.
func (rc *requestContext) conditionMet(i *plan.Instance) bool {
	return i.Condition == nil || rc.evalCondition(i)
}

// conditionMetInRewrite is conditionMet before routing. As in Kong, CEL conditions do not apply to the
// rewrite phase.
func (rc *requestContext) conditionMetInRewrite(i *plan.Instance) bool {
	if i.Condition == nil || i.Condition.IsCEL() {
		return true
	}
	rc.search.Query.Load(rc.x)
	return rc.evalCondition(i)
}

func (rc *requestContext) evalCondition(i *plan.Instance) bool {
	eval := (*requestContext).evalInAnyForm
	if rc.x.Request.IsClientDisputed() {
		eval = (*requestContext).evalDisputed
	}

	ok, err := eval(rc, i)
	switch {
	case err == nil:
	case i.IsLogOnly():
		rc.p.log.Warn("condition of a log-only plugin failed", "plugin", i.Plugin.Name, "plugin_id", i.Entity.ID, "error", redact.Failure(rc.x, err, i))
	case rc.isRejected(), rc.needsNoVerdict(i), rc.isAnsweredWithoutClaims(i):
		// An unauthenticated request has no consumer, so a condition that refers to one fails. That
		// must not turn the 401 into a 500.
		rc.p.log.Debug("plugin condition failed on a refused request", "plugin", i.Plugin.Name, "plugin_id", i.Entity.ID, "error", redact.Failure(rc.x, err, i))
	default:
		rc.handlePluginError(i, fmt.Errorf("evaluate condition: %w", err))
	}
	if !ok && rc.traced {
		rc.observer.Skip(i, "its condition is not met")
	}
	return ok
}

// isRejected reports whether the request has an error response that the gateway generated itself.
func (rc *requestContext) isRejected() bool {
	x := rc.x
	return x.Exited() && x.Response.Status >= 400 && x.Source != pdk.SourceUpstream && !x.Relayed && x.Waited == 0
}

// isAnsweredWithoutClaims reports whether a config's condition reads claims of a request that got its response before it
// had any, such as a CORS preflight or a browser that is sent to its login.
func (rc *requestContext) isAnsweredWithoutClaims(i *plan.Instance) bool {
	return rc.x.Exited() && !rc.x.HasClaims() && len(i.Condition.Claims()) > 0
}

// AwaitsClaims implements condition.Plugins. No login runs once the request has a response.
func (rc *requestContext) AwaitsClaims() bool { return rc.precedesClaims && !rc.x.Exited() }

// PluginState implements condition.Plugins.
func (rc *requestContext) PluginState(name string) condition.PluginState {
	current := rc.currentPlan()
	plugin := current.ConfiguredPlugin(rc.x.Workspace, name, rc.stream)
	if plugin == nil {
		return condition.PluginState{}
	}
	chain := &current.Global
	switch {
	case rc.route != nil:
		chain = rc.route.Chain
	case rc.stream:
		chain = &current.GlobalStreams
	}
	return condition.PluginState{
		Configured: true,
		Matched:    chain.Has(plugin.Name),
		Priority:   plugin.Priority,
		Executed:   slices.ContainsFunc(rc.plugins[:rc.accessed], func(i *plan.Instance) bool { return i.Plugin.Name == plugin.Name && !i.IsLogOnly() }),
	}
}
