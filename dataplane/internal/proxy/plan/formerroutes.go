package plan

import (
	"cmp"
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/match/routesize"
)

// textPerUnit is the length of a route's conditions that counts as one unit of maxFormerSize. It allows for regexes.
const textPerUnit = 64

// CountUnmatched counts a request or stream that has no route for the former route that it would have taken. It
// returns a clause that says so, or "". port is that of a listeners entity, or 0. m is scratch space.
func (f *Former) CountUnmatched(stream bool, port uint16, q *router.Request, m *router.Match) string {
	index := f.index.Load()
	if index == nil {
		return ""
	}

	at := formerPort{requests, port}
	if stream {
		at.traffic = streams
	}
	table := index.routers[at]
	defer m.Reset()
	if table == nil || !table.Match(q, m) {
		return ""
	}

	found, _ := index.routes.Get(m.Route().ID)
	count := lossCount{requests: 1}
	if len(m.Literal()) > len("/") {
		count.byPath = 1
	}

	found = index.lastToMatch(found, at, q, m)
	found.add(count)
	return found.reason
}

// lastToMatch returns the newest version of a route that matches a request, given one that does. The write that
// replaced it is the one that took the request away.
func (index *formerIndex) lastToMatch(found *matcher, at formerPort, q *router.Request, m *router.Match) *matcher {
	versions, _ := index.versions.Get(found.origin.Route)
	for _, newer := range slices.Backward(versions) {
		if newer == found {
			break
		}
		if newer.alone != nil && slices.Contains(newer.ports, at) && newer.alone.Match(q, m) {
			return newer
		}
	}
	return found
}

// rememberRoutes adds the routes that no longer get all of their requests, and removes those that do again.
func (n *buildState) rememberRoutes(p *Plan, e *formerEdit) {
	for _, c := range n.affected {
		n.rememberRoute(p, e, c.id)
	}
	if n.full {
		for id := range n.replacedIDs("routes") {
			if getEntity[entity.Route](p, "routes", id) == nil {
				n.rememberRoute(p, e, id)
			}
		}
	}

	for id := range n.replacedIDs("listeners") {
		old := getEntity[entity.Listener](n.old, "listeners", id)
		if old == nil || takesSameRequests(old, getEntity[entity.Listener](p, "listeners", id)) {
			continue
		}
		for traffic := range numTrafficKinds {
			for r := range n.old.routing[traffic].listenerTable(&Listener{Entity: old}).all {
				n.addFormerRoute(e, r.Entity, r.Entity.Hosts)
			}
		}
	}
}

func takesSameRequests(old, l *entity.Listener) bool {
	return l != nil && l.Name == old.Name && l.Port == old.Port && l.Hostname == old.Hostname && l.Protocol == old.Protocol
}

func (n *buildState) rememberRoute(p *Plan, e *formerEdit, id string) {
	before := n.old.served(id)
	after := p.served(id)
	if before == after {
		return
	}

	for _, m := range e.versionsOf(id) {
		if _, isLost := lostHosts(m.conditions, after); !isLost {
			e.remove(m)
		}
	}
	if before == nil {
		return
	}
	if hosts, isLost := lostHosts(before, after); isLost {
		n.addFormerRoute(e, before, hosts)
	}
}

// lostHosts reports whether a version of a route may match a request that the next, which may be nil, does not.
// hosts are those of such requests. That keeps the matcher small if a route loses one of thousands.
func lostHosts(old, next *entity.Route) (hosts []string, isLost bool) {
	if next == nil || !keepsConditions(old, next) {
		return old.Hosts, true
	}
	if len(next.Hosts) == 0 {
		return nil, false
	}

	hosts = without(old.Hosts, next.Hosts)
	return hosts, len(hosts) > 0 || len(old.Hosts) == 0
}

// keepsConditions reports whether next surely matches what old does, apart from the hosts.
func keepsConditions(old, next *entity.Route) bool {
	for _, pair := range [][2][]string{{old.Paths, next.Paths}, {old.Methods, next.Methods}, {old.SNIs, next.SNIs}, {old.Protocols, next.Protocols}} {
		keepsAll := len(pair[0]) > 0 && len(without(pair[0], pair[1])) == 0
		if len(pair[1]) > 0 && !keepsAll { // an empty list matches everything
			return false
		}
	}

	keepsHeaders := len(next.Headers) == 0 || reflect.DeepEqual(old.Headers, next.Headers)
	keepsAddresses := slices.Equal(old.Sources, next.Sources) && slices.Equal(old.Destinations, next.Destinations)
	return keepsHeaders && keepsAddresses && old.Expression == next.Expression && slices.Equal(old.Listeners, next.Listeners)
}

// without returns the values that others lacks.
func without(values, others []string) []string {
	if slices.Equal(values, others) {
		return nil
	}
	if len(values) == 1 && !slices.Contains(others, values[0]) {
		return values
	}

	missing := make(map[string]bool, len(values))
	for _, value := range values {
		missing[value] = true
	}
	for _, other := range others {
		delete(missing, other)
	}
	return slices.Collect(maps.Keys(missing))
}

// addFormerRoute adds a route of the old plan, for some of its hosts.
func (n *buildState) addFormerRoute(e *formerEdit, r *entity.Route, hosts []string) {
	if versions := e.versionsOf(r.ID); len(versions) >= maxFormerVersions {
		e.remove(versions[0])
	}

	m := &matcher{origin: n.originOf("routes", r.ID), ports: n.old.portsOf(r)}
	m.origin.Route = strings.Clone(r.ID)
	m.origin.Service = strings.Clone(entity.RefID(r.Service))
	m.origin.Name = strings.Clone(r.Name)
	m.reason = fmt.Sprintf("; before revision %d, route %s did", n.revision, cmp.Or(r.Name, r.ID))

	var text int
	m.conditions, text = copyConditions(r, hosts)
	m.size = routesize.Of(m.conditions).Combinations() + text/textPerUnit

	// Of two equal matchers the newer must win, since the request had a route until then.
	e.f.sequence++
	m.conditions.ID = fmt.Sprintf("%016x", ^e.f.sequence)
	m.conditions.TieBreak = m.conditions.ID

	if len(e.versionsOf(r.ID)) > 0 {
		m.alone, _, _ = router.New(n.b.options.Flavor).Update([]*entity.Route{m.conditions}, nil) // it has compiled before
		m.size *= 2
	}
	e.add(m)
}

// copyConditions returns what the router needs of a route, and the length of its strings. It shares no memory with r.
func copyConditions(r *entity.Route, hosts []string) (_ *entity.Route, text int) {
	clone := func(s string) string {
		text += len(s)
		return strings.Clone(s)
	}
	cloneAll := func(values []string) (out []string) {
		for _, value := range values {
			out = append(out, clone(value))
		}
		return out
	}
	cloneEndpoints := func(values []entity.Endpoint) (out []entity.Endpoint) {
		for _, value := range values {
			out = append(out, entity.Endpoint{IP: clone(value.IP), Port: value.Port})
		}
		return out
	}

	c := &entity.Route{
		Protocols:     cloneAll(r.Protocols),
		Methods:       cloneAll(r.Methods),
		Hosts:         cloneAll(hosts),
		Paths:         cloneAll(r.Paths),
		SNIs:          cloneAll(r.SNIs),
		Listeners:     cloneAll(r.Listeners),
		Sources:       cloneEndpoints(r.Sources),
		Destinations:  cloneEndpoints(r.Destinations),
		Expression:    clone(r.Expression),
		Priority:      r.Priority,
		RegexPriority: r.RegexPriority,
		Fallback:      r.Fallback,
	}
	if len(r.Headers) > 0 {
		c.Headers = map[string][]string{}
	}
	for name, values := range r.Headers {
		c.Headers[clone(name)] = cloneAll(values)
	}
	return c, text
}

// portsOf returns where a route is served.
func (p *Plan) portsOf(r *entity.Route) (ports []formerPort) {
	for _, name := range tableNames(r) {
		port := formerPort{traffic: trafficKindOf(r)}
		if name != "" {
			l, _ := p.byKey(entity.Listeners, "", "name", name).(*entity.Listener)
			if l == nil {
				continue
			}
			port.number = uint16(l.Port)
		}
		if !slices.Contains(ports, port) {
			ports = append(ports, port)
		}
	}
	return ports
}
