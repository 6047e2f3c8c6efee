package proxy

import (
	"cmp"
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/explain"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/routing"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/match/condition"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Explain reports how Serve would handle a request under the current plan.
func (p *Proxy) Explain(q *explain.Request) (*explain.Explanation, error) {
	return p.explain(p.o.Plan(), q, true)
}

// ExplainDraft is like Explain for a draft. It omits the nearest routes, the health of targets and the backends that plugins choose.
func (p *Proxy) ExplainDraft(d *plan.Draft, q *explain.Request) (*explain.Explanation, error) {
	return p.explain(d.Plan, q, false)
}

func (p *Proxy) explain(in *plan.Plan, q *explain.Request, isServed bool) (*explain.Explanation, error) {
	x, err := q.NewExchange()
	if err != nil {
		return nil, err
	}

	rc := p.newContext(in, x)
	x.View = rc.plan
	p.clients.Resolve(x)
	headers.Receive(&x.Request.Header, false)
	rc.search.AssumeListener(rc.plan, x)
	routing.CopyMethodAndQuery(x)
	if err := q.Authenticate(x, in); err != nil {
		return nil, err
	}

	out := explain.New(x, in, rc.search.Listener)
	rc.explanation = out
	plugins := &rc.plan.Global
	rc.stream = q.IsStream()
	if rc.stream {
		plugins = &rc.plan.GlobalStreams
		out.Matched = rc.matchStreamRoute()
	} else {
		out.Matched = p.matchRoute(rc, x)
		headers.RemoveUntrusted(&x.Request, rc.rules)
	}

	routed := &explain.Routed{Exchange: x, Plan: in, Search: &rc.search, Route: rc.route, Stream: rc.stream}
	out.AddCandidates(routed)
	if isServed {
		out.AddNearest(routed, q)
	}
	out.AddRoute(routed)

	var limitErr error
	if out.Matched && !x.Exited() {
		limitErr = rc.explainReadings(*routed, out)
		plugins = rc.route.Chain
		routed.Predicts = isServed && !rc.stream
	}
	limitErr = cmp.Or(limitErr, rc.explainPlugins(plugins, routed, out))
	if rc.isRejected() {
		limitErr = nil
	}
	out.AddOutcome(routed, limitErr)
	return out, nil
}

// explainReadings is explainPlugins for the guards of the request's readings.
func (rc *requestContext) explainReadings(routed explain.Routed, out *explain.Explanation) (limitErr error) {
	for i := range rc.search.Readings {
		reading := &rc.search.Readings[i]
		routed.Route = reading.Route
		rc.asReading(reading, func() { limitErr = cmp.Or(limitErr, rc.explainPlugins(reading.Route.Chain, &routed, out)) })
	}
	return limitErr
}

// explainPlugins adds the plugins of a chain to out. It returns an error only if a plugin's condition
// exceeded an evaluation limit or lacks country data. Other condition errors may not occur in a real request, where earlier
// plugins have run. As in such a request, the consumer is unknown until a plugin has authenticated it.
func (rc *requestContext) explainPlugins(plugins *plan.Chain, routed *explain.Routed, out *explain.Explanation) (limitErr error) {
	x := rc.x
	hasRoute := out.Matched && !x.Exited()
	webSocket := hasRoute && rc.route.WebSocket
	consumer := x.Consumer
	groups := x.ConsumerGroups
	defer func() {
		x.Consumer = consumer
		x.ConsumerGroups = groups
	}()
	login := plugins.FirstLogin()

	var termination *plan.Instance // which may have several steps
	for i := range plugins.Steps {
		step := &plugins.Steps[i]
		x.Consumer = nil
		x.ConsumerGroups = nil
		if hasRoute && i > login && !step.BeforeLogin {
			x.Consumer = consumer
			x.ConsumerGroups = groups
		}
		inst := step.For(rc.plan, x.Consumer, x.ConsumerGroups)
		inst = rc.keepGuard(step, inst)
		if step.Visit != chain.MainVisit {
			inst = rc.visit(step, inst)
		}
		if inst == nil || inst == termination || inst == plan.UnansweredPreflight || (inst.WebSocketOnly && !webSocket) {
			continue
		}
		if inst.Plugin.Traits.EndsRequests {
			termination = inst
		}
		if inst.Condition == nil && len(rc.search.Readings) > 0 && !rc.verdicts.Predict(x, inst) {
			continue
		}

		listed := out.AddPlugin(routed, inst)
		runs := true
		if inst.Condition != nil {
			var err error
			rc.precedesClaims = step.PrecedesClaims
			if runs, err = rc.evalInAnyForm(inst); err == nil {
				listed.ConditionMet = &runs
			} else {
				listed.ConditionError = err.Error()
			}
			undecided := errors.Is(err, condition.ErrLimit) || errors.Is(err, pdk.ErrNoCountryData)
			if limitErr == nil && !inst.IsLogOnly() && undecided {
				limitErr = fmt.Errorf("condition of plugin %s: %w", inst.Plugin.Name, err)
			}
		}

		if runs && !rc.x.Exited() {
			rc.selectPlugin(inst)
			rc.accessed = len(rc.plugins)
			if routed.Predicts && !inst.IsLogOnly() {
				out.PredictBackend(routed, inst, listed)
			}
		}
	}

	rc.listRespondersLast(plugins, out.MovePluginLast)
	return limitErr
}
