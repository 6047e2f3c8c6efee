package proxy

import (
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/redact"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/revocation"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/subrequest"
	"github.com/sluice-gateway/sluice/shared/match/chain"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// checkAccess admits the request to its service and runs the access phase. A request that already has a
// response gets the global plugins instead, for their later phases.
func (p *Proxy) checkAccess(rc *requestContext, x *pdk.Exchange) {
	if x.Exited() {
		rc.selectGlobalPlugins()
		return
	}
	x.Secrets.Workspace = rc.plan.SecretNames(x.Workspace)
	if x.Secrets.Workspace != nil {
		redact.CollectPresented(x)
	}

	if rc.plan.HasVouchedHeaders() {
		rc.vouched.Find(&x.Request.Header, rc.plan, rc.route)
	}

	p.traffic.BeginPending(&rc.traffic, x, rc.route)
	rc.share.Admit(x, &p.gate, rc.route.Service)
	if rc.search.MayHaveReadings(rc.route) {
		rc.guardBeforeAccess()
	}
	rc.runAccessPhase()
	redact.CollectToken(x)
}

// runAccessPhase selects the instance of each of the route's plugins and runs its access phase, or its
// preread phase for a stream. After a plugin exits, the remaining plugins are still selected for the
// later phases, but their access phase is skipped.
func (rc *requestContext) runAccessPhase() {
	rc.runChain()
	if f := rc.route.Chain.Filters; f != nil && !rc.stream && !rc.x.Exited() && rc.x.Service != nil {
		rc.runWasmAccess(f)
	}
	rc.endAccess()
	if rc.traced {
		rc.orderTrace()
	}
}

//go:noinline
func (rc *requestContext) orderTrace() { rc.listRespondersLast(rc.route.Chain, rc.observer.MoveLast) }

// endAccess runs what waits for the route's guards: those of other readings, the phase Serve, and the caches.
func (rc *requestContext) endAccess() {
	rc.guardAfterAccess()
	rc.vouched.Remove(&rc.x.Request.Header)
	if len(rc.responders) > 0 {
		rc.runServePhase()
	}
	if rc.lookup.HasCaches() {
		rc.runCaches()
	}
}

func (rc *requestContext) runChain() {
	steps := rc.route.Chain.Steps
	if rc.lineage.HasParent() || rc.verdicts.IsRewound() || rc.awaitsLogins() {
		steps = rc.runLogins(steps)
	}
	rc.runAccessSteps(steps)
	if rc.route.Chain.Ordered {
		plan.SortByPriority(rc.plugins)
	}
}

// runLogins runs the steps up to the last login and what must directly follow them, and returns the other steps.
//
//go:noinline
func (rc *requestContext) runLogins(steps []plan.Step) []plan.Step {
	n := subrequest.AuthenticationSteps(steps)
	rc.runAccessSteps(steps[:n])
	rc.verdicts.Rejoin(rc.x)
	if rc.lineage.HasParent() {
		rc.lineage.InheritCaller(rc.x)
	}
	if rc.awaitsLogins() {
		rc.runReadingGuards(afterLogins)
	}
	return steps[n:]
}

//go:noinline
func (rc *requestContext) runWasmAccess(f *plan.Instance) {
	rc.selectPlugin(f)
	copy(rc.plugins[1:], rc.plugins)
	rc.plugins[0] = f // Wasm filters are closest to the service, so they see the response first
	if rc.taker == nil || !rc.skipsForTaker(f) {
		rc.runAccess(f, f.Phases.Access)
	}
}

func (rc *requestContext) runAccessSteps(steps []plan.Step) {
	for i := range steps {
		inst := rc.lineage.ConfigOf(rc.x, rc.plan, &steps[i])
		if rc.reading != nil {
			inst = rc.keepGuard(&steps[i], inst)
		}
		if steps[i].Visit != chain.MainVisit {
			inst = rc.visit(&steps[i], inst)
		}
		if inst == nil || (inst.WebSocketOnly && !rc.route.WebSocket) {
			continue
		}
		if inst.JudgesAddress {
			rc.p.LimitedProxies.RecordRule(rc.x, inst.Entity.ID)
		}
		rc.precedesClaims = steps[i].PrecedesClaims
		if !rc.conditionMet(inst) {
			continue
		}

		if rc.lookup.IsWaiting() && rc.reading == nil && !rc.cachesMustWait(steps[i:]) {
			rc.endAccess()
		}

		rc.selectPlugin(inst)
		if inst.Phases.Rewrite != nil && steps[i].Visit != chain.LateVisit {
			inst.InheritSlots(rc.x)
		}
		phase := rc.accessPhaseOf(inst)
		if rc.traced {
			rc.observer.Select(rc.x, inst, phase != nil || inst.Phases.Serve != nil)
		}
		if rc.x.Exited() || (rc.taker != nil && rc.passOver(inst)) {
			continue
		}

		rc.accessed = len(rc.plugins)
		if phase == nil {
			rc.scheduleResponse(&steps[i], inst)
			continue
		}
		if rc.vouched.AreSent() {
			rc.removeVouchedBefore(inst)
		}
		if rc.verdicts.IsOpen() {
			phase = rc.beginVerdict(&steps[i], inst, phase)
		}
		if inst.Phases.Login != nil {
			phase = rc.lineage.BeginLogin(rc.x, inst, phase)
		}

		rc.runAccess(inst, phase)

		if inst.Phases.Login != nil {
			rc.lineage.EndLogin(rc.x, inst)
		}
		if rc.verdicts.IsBegun() {
			rc.verdicts.End(rc.x)
		}
		rc.recheckAfter(inst)
		rc.scheduleResponse(&steps[i], inst)
	}
}

// removeVouchedBefore keeps the client's values of vouched headers from a plugin that could pass them on, such as a
// transformer. The bundled plugins that outrank the logins do not.
//
//go:noinline
func (rc *requestContext) removeVouchedBefore(i *plan.Instance) {
	if chain.PreparesCall(i.Plugin) && i.Plugin.Priority < chain.AccessControlPriority {
		rc.vouched.Remove(&rc.x.Request.Header)
	}
}

// accessPhaseOf returns a config's access phase, or its preread phase for a stream. It may be nil.
func (rc *requestContext) accessPhaseOf(i *plan.Instance) func(*pdk.Exchange) error {
	if rc.stream {
		return i.Phases.Preread
	}
	return i.Phases.Access
}

// runAccess runs a plugin's access or preread phase. It skips the wrappers that have nothing to do, whose frames
// would double the stack that an idle connection keeps. See forward.Call.pickPeer.
func (rc *requestContext) runAccess(i *plan.Instance, phase func(*pdk.Exchange) error) {
	traced := rc.timing != nil || rc.x.Trace.On&pdk.TraceAccess != 0
	if traced || i.Secrets != nil || rc.route.Chain.Cached {
		rc.runWatchedAccess(i, phase)
		return
	}
	rc.runPhase(i, phase)
}

// runWatchedAccess is like runAccess, but traces the phase and, on a cached route, records its changes to the
// request. A cache's own access phase is postponed instead.
//
//go:noinline
func (rc *requestContext) runWatchedAccess(i *plan.Instance, phase func(*pdk.Exchange) error) {
	switch {
	case !rc.route.Chain.Cached:
		rc.runTracedPhase(pdk.TraceAccess, "kong.access.plugin", i, phase)
	case i.Plugin.Caches:
		rc.lookup.Add(i)
	default:
		rc.postponeCaches()
		rc.lookup.Snapshot(rc.x)
		rc.runTracedPhase(pdk.TraceAccess, "kong.access.plugin", i, phase)
		rc.lookup.RecordChanges(rc.x, i)
	}
}

// recheck is a plugin's decision, which holds while the request's digest equals checked.
type recheck struct {
	owner   *plan.Instance
	digest  func(*pdk.Exchange) uint64
	check   func(*pdk.Exchange) error
	checked uint64
}

// recheckAfter repeats the other plugins' checks if the access phase of i has changed their input. i is nil for the final request.
func (rc *requestContext) recheckAfter(i *plan.Instance) {
	for n := range rc.rechecks {
		if r := &rc.rechecks[n]; r.owner != i {
			rc.recheckIfChanged(r)
		}
	}
}

func (rc *requestContext) recheckIfChanged(r *recheck) {
	digest := r.digest(rc.x)
	if digest != r.checked && !rc.x.Exited() {
		r.checked = digest
		rc.runPhase(r.owner, r.check)
	}
}

// watchAccess is the callback of [pdk.Exchange.Authenticate].
func watchAccess(x *pdk.Exchange) {
	rc := x.Kept.(*requestContext)
	if !x.AccessDone.IsZero() {
		return
	}
	if rc.access == nil {
		client, ok := x.Client.(AbortableResponder)
		if !ok {
			return
		}
		if rc.keptAccess == nil {
			rc.keptAccess = revocation.New(revocation.Options{Plan: rc.p.o.Plan, Calls: &rc.calls, Panics: &rc.p.Counts.Panics, Log: rc.p.log})
		}
		rc.access = rc.keptAccess
		rc.access.Begin(x, client)
	}
	rc.access.Add(rc.currentPlan(), x)
}

// refuseRevoked replaces the response of an interrupted request with 401.
//
//go:noinline
func (rc *requestContext) refuseRevoked(x *pdk.Exchange) {
	rc.clientClosed = false
	rc.p.errors.FailGateway(x, 401, rc.access.Cause().Error())
}
