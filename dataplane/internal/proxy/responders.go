package proxy

import (
	"cmp"
	"errors"
	"slices"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// responder is a selected config that waits for the phase Serve.
type responder struct {
	config *plan.Instance
	serve  func(*pdk.Exchange) error
	// hasTaken is set if its access phase has taken the request; see pdk.Exchange.Serve.
	hasTaken bool
}

// compareResponders orders responders by their stages. Within the stage Serve, the one that has taken the request comes first.
func compareResponders(a, b responder) int {
	rank := func(r responder) int {
		stage := r.config.Stage
		if !stage.Responds() {
			stage = chain.Serve
		}
		if r.hasTaken {
			return 2 * int(stage)
		}
		return 2*int(stage) + 1
	}
	return cmp.Compare(rank(a), rank(b))
}

// scheduleResponse follows the access phase of a config, and notes whether it may respond.
func (rc *requestContext) scheduleResponse(step *plan.Step, config *plan.Instance) {
	if config.Phases.Serve != nil || rc.x.Serve != nil {
		rc.addResponder(step, config)
	}
}

//go:noinline
func (rc *requestContext) addResponder(step *plan.Step, config *plan.Instance) {
	r := responder{config: config, serve: config.Phases.Serve}
	switch {
	case rc.x.Serve != nil:
		r = responder{config: config, serve: rc.x.Serve, hasTaken: true}
		rc.x.Serve = nil
		rc.taker = config
	case rc.stream, rc.reading != nil:
		return
	}

	// The ordering of a plugin such as ai-proxy is about its access phase, and does not open its list of models.
	if step.ServesAtOnce && (config.Stage.Responds() || !r.hasTaken) {
		rc.respond(r)
		return
	}
	rc.responders = append(rc.responders, r)
}

// runServePhase runs the waiting responders until one of them responds.
//
//go:noinline
func (rc *requestContext) runServePhase() {
	slices.SortStableFunc(rc.responders, compareResponders)
	for _, r := range rc.responders {
		rc.respond(r)
	}
	clear(rc.responders)
	rc.responders = rc.responders[:0]
}

var errNoResponse = errors.New("it has taken the request, and did not respond")

func (rc *requestContext) respond(r responder) {
	if rc.x.Exited() {
		onlyResponds := r.config.Stage.Responds() || r.config.Phases.Access == nil
		if rc.traced && onlyResponds {
			rc.observer.Skip(r.config, "the request had already ended")
		}
		return
	}

	rc.runAccess(r.config, r.serve)
	if r.hasTaken && !rc.x.Exited() { // the upstream must not get a request that has skipped plugins
		rc.handlePluginError(r.config, errNoResponse)
	}
	rc.recheckAfter(r.config)
}

// skipsForTaker reports whether a config's access phase is left out, because another plugin has taken the request.
func (rc *requestContext) skipsForTaker(i *plan.Instance) bool {
	taker := rc.taker.Plugin
	if !chain.RunsBeforeResponse(i.Plugin, taker) {
		return true
	}
	return pluginset.Authenticates(taker) && rc.refusesAnonymous(i)
}

// passOver is skipsForTaker, and also tells the trace.
//
//go:noinline
func (rc *requestContext) passOver(i *plan.Instance) bool {
	skips := rc.skipsForTaker(i)
	if skips && rc.traced && (i.Phases.Access != nil || i.Phases.Serve != nil) {
		rc.observer.Skip(i, rc.taker.Plugin.Name+" has taken the request")
	}
	return skips
}

// refusesAnonymous reports whether a config is the anonymous consumer's own termination.
func (rc *requestContext) refusesAnonymous(i *plan.Instance) bool {
	return i.Plugin.Traits.EndsRequests && rc.x.CallerAnonymous() && i.Entity.Scope().IsPerConsumer()
}

// needsNoVerdict reports whether a config's condition may fail without harm, because another plugin has taken the request.
// A login's endpoint issues nothing to a request without a consumer.
func (rc *requestContext) needsNoVerdict(i *plan.Instance) bool {
	if rc.taker == nil {
		return false
	}
	return rc.skipsForTaker(i) || (pluginset.Authenticates(rc.taker.Plugin) && rc.x.Consumer == nil)
}

// listRespondersLast calls moveLast with the configs of the phase Serve, so that a report has them in the order of chain.Chain.Listed.
//
//go:noinline
func (rc *requestContext) listRespondersLast(c *plan.Chain, moveLast func(*plan.Instance)) {
	for stage := chain.Exception; stage <= chain.Placeholder; stage++ {
		for n := range c.Steps {
			i := rc.lineage.ConfigOf(rc.x, rc.plan, &c.Steps[n])
			if i != nil && i.Stage == stage && c.RespondsLast(i) {
				moveLast(i)
			}
		}
	}
}
