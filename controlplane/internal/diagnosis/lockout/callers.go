package lockout

import (
	"context"
	"slices"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// judgeCallers takes callers that are sorted by consumer.
func (t *trial) judgeCallers(ctx context.Context, callers []usage.Caller) error {
	journeys := map[uuid.UUID]*journey{}
	x := new(pdk.Exchange)
	for _, caller := range callers {
		if err := ctx.Err(); err != nil {
			return err
		}
		t.after.trimCache()

		j, isKnown := journeys[caller.Route]
		if !isKnown {
			j = t.calledJourney(caller.Route.String())
			journeys[caller.Route] = j
		}
		if j != nil {
			t.judgeCaller(x, j, caller)
		}
	}
	return nil
}

// calledJourney returns the journey of a route that has callers, or nil if they are not judged.
func (t *trial) calledJourney(id string) *journey {
	j := t.journeyOf(id)
	if j == nil || t.findings.hidesCallersOf(j.route) {
		return nil
	}
	t.reviewIncidentalLegs(j)
	return j
}

func (t *trial) judgeCaller(x *pdk.Exchange, j *journey, caller usage.Caller) {
	var c client
	if caller.Consumer != uuid.Nil() {
		c.consumer = j.route.places[0].view.consumer(caller.Consumer.String())
		if c.consumer == nil || c.consumer.WorkspaceID != j.route.WorkspaceID {
			return
		}
	}
	if !t.findings.mayJudge(j.route.WorkspaceID, c.consumer) {
		return
	}

	if j.heir != nil {
		t.findings.addTakeover(j.route, j.heir, caller.LastCall)
	}

	f := t.follow(x, j, c)
	if f != nil {
		f.Caller = caller
	}
	if (f == nil || !f.isCertain) && c.consumer != nil && t.awaitLastUses(x, j, c, caller, f) {
		return
	}
	if f != nil {
		t.findings.add(*f)
	}
}

// follow returns how a client would be refused on a journey, or nil.
func (t *trial) follow(x *pdk.Exchange, j *journey, c client) (first *finding) {
	keepsSome := false
	for i := range j.legs {
		l := &j.legs[i]
		f, keeps := t.followLeg(x, j, l, c)
		keepsSome = keepsSome || keeps
		if first == nil && f != nil {
			first = f
			first.isCertain = f.isCertain && !l.isIncidental
			first.isOfCatchAll = l.isOfCatchAll
		}
	}

	if first != nil && (keepsSome || j.isVague) {
		first.isCertain = false
	}
	return first
}

// followLeg returns the first refusal of requests that were admitted, and whether any of those still is.
func (t *trial) followLeg(x *pdk.Exchange, j *journey, l *leg, c client) (first *finding, keepsSome bool) {
	if len(l.to) == 0 {
		if !c.passesAny(x, l.from, false) {
			return nil, false
		}
		return t.unrouted(j, l, c), false
	}

	for _, to := range l.to {
		from := counterpart(l.from, to)
		c.origin = from.place
		before := c.send(x, from)
		if before.isRefused() {
			continue
		}

		after := c.send(x, to)
		if !after.isRefused() {
			keepsSome = true
			t.noteUndecided(before, after, to)
		} else if first == nil {
			first = t.refused(j, c, before, after, to)
		}
	}
	return first, keepsSome
}

// passesAny reports whether one of the stops admits the client, with needsLogin only by a credential.
func (c client) passesAny(x *pdk.Exchange, stops []stop, needsLogin bool) bool {
	return slices.ContainsFunc(stops, func(at stop) bool {
		c.origin = at.place
		v := c.send(x, at)
		return !v.isRefused() && (v.isIdentified || !needsLogin)
	})
}

// noteUndecided names the guards that may refuse a request which they did not meet, or which they let pass, before.
func (t *trial) noteUndecided(before, after verdict, at stop) {
	for _, c := range after.undecided {
		isNoStricter := func(earlier *config) bool { return earlier.Value.name == c.Value.name && !narrows(c, earlier) }
		if !slices.ContainsFunc(before.undecided, isNoStricter) {
			t.findings.addUnjudged(c.Value.name, at.route)
		}
	}
}

func (t *trial) unrouted(j *journey, l *leg, c client) *finding {
	f := &finding{route: j.route, consumer: c.consumer, isCertain: true}
	switch after := t.after.route(j.route.ID); {
	case after == nil:
		f.cause = RouteDeleted
		f.reason = "the route is deleted"
	case !after.isServed():
		f.cause = ServiceDisabled
		f.reason = "the service is disabled"
	default:
		f.cause = RouteNarrowed
		f.reason = "no route takes " + l.request
	}
	return f
}

func (t *trial) refused(j *journey, c client, before, after verdict, at stop) *finding {
	f := &finding{route: j.route, consumer: c.consumer, place: at.place, cause: after.cause, isCertain: !after.isDoubtful}
	if after.by != nil {
		f.plugin = after.by.name
	}

	// A failed login may only lead to the anonymous consumer, which a later guard refuses.
	hasLostLogin := before.isIdentified && !after.isIdentified && len(after.failed) > 0
	isRefusedByLogin := after.by != nil && after.by.isLogin()
	switch {
	case isRefusedByLogin:
		t.blameLogin(f, c, []*guard{after.by})
	case hasLostLogin:
		t.blameLogin(f, c, after.failed)
	case after.cause == NoCredential:
		f.reason = "not logged in, which the " + f.plugin + " requires"
	case after.cause == NotAllowed && after.by.allows:
		f.reason = "not in the " + f.plugin + "'s groups"
	case after.cause == NotAllowed:
		f.reason = "denied by the " + f.plugin
	case after.cause == Terminated:
		f.reason = f.plugin + " ends the requests"
	case after.cause == ServiceDisabled:
		f.reason = "the service is disabled"
	case after.cause == NoService:
		f.reason = "the route has no service"
	case after.cause == ConsumerDeleted:
		f.reason = "the consumer is deleted"
	}
	return f
}

// blameLogin says why a client fails some logins.
func (t *trial) blameLogin(f *finding, c client, failed []*guard) {
	g := failed[0]
	f.cause = NoCredential
	f.plugin = g.name
	f.reason = "has no " + g.name + " credential"
	if g.anonymous != "" && len(f.place.anonymous) == 0 {
		f.reason = "the anonymous consumer of " + g.name + " does not exist"
	}
	if c.consumer == nil {
		return
	}

	if t.after.get(kindConsumers, c.consumer.ID) == nil {
		f.cause = ConsumerDeleted
		f.plugin = ""
		f.reason = "the consumer is deleted"
		return
	}

	losses := t.change.losses[c.consumer.ID]
	if c.lost != nil {
		losses = []loss{*c.lost}
	}
	for _, l := range losses {
		i := slices.IndexFunc(failed, func(g *guard) bool { return g.credentials == l.def })
		if i < 0 {
			continue
		}

		f.cause = CredentialRemoved
		f.plugin = failed[i].name
		f.reason = "its " + f.plugin + " credential " + l.fate()
		return
	}
}
