package problems

import (
	"hash/maphash"
	"maps"
	"slices"
	"sync/atomic"
)

// group identifies the entities that have the same relation to a key. It holds a hash of the key to save memory.
type group struct {
	relation relation
	key      uint64
}

type relation uint8

const (
	matching        relation = iota // routes by their conditions
	routesOf                        // routes and backends by service
	backendsOf                      // backends by route
	pluginsOn                       // configs without an owner, by scope
	loginsOn                        // those that may authenticate, or have an ordering that may move a login
	loginsIn                        // the same by workspace
	offersOn                        // plugins that offer names, by kind of name, name and scope
	offersIn                        // the same by workspace
	named                           // upstreams by workspace and name
	preflightOn                     // plugins that answer preflight requests, by scope
	snisOf                          // SNIs by certificate
	obtainedIn                      // the certificates that plugins obtain, by kind
	issuers                         // those plugins
	routesIn                        // routes by workspace
	guardsOn                        // guards by consumer or group, and scope
	guardsNaming                    // guards by route, or else by service
	partialOn                       // guards that apply to only some requests, by name and scope
	ownPartialOn                    // the same for those of a consumer or group
	partialIn                       // both kinds by name and workspace
	groupEndsOn                     // guards that end a consumer group's requests, by scope
	denialsOn                       // configs without an owner that deny or remove by name, by name and scope
	sharedDenialsIn                 // those without a route, by name and workspace
	replacingIn                     // the configs that could replace them, by name and workspace
)

var seed = maphash.MakeSeed()

func groupOf(r relation, key string) group { return group{r, maphash.String(seed, key)} }

// index holds the summaries of one configuration.
type index struct {
	entities map[ref]*summary
	groups   map[group][]*summary
	// takeovers has the routes that lose their paths to broader ones.
	takeovers takeovers
	// duplicates counts the members of matching groups beyond the first of each.
	duplicates int
	// readers counts the searches that do not hold Checker.mu. While there are any, changes go to a clone.
	readers atomic.Int32
}

func newIndex() *index {
	return &index{entities: map[ref]*summary{}, groups: map[group][]*summary{}, takeovers: newTakeovers()}
}

// add adds a new entity. It omits one that no check would read, such as most services.
func (x *index) add(s *summary) {
	if s == nil {
		return
	}
	mayBeFaulty := len(s.findings) > 0 || len(s.references) > 0 || s.mayBeReserved ||
		s.validity != nil || s.needsConsumer || s.lacksOptions
	readsCaller := s.readsConsumer || s.readsClaims
	dependsOnOthers := readsCaller || s.namesRouteAndService() || len(s.requestLiterals) > 0 || len(s.selections) > 0 || s.countsFailedLogins
	affectsOthers := len(s.groups) > 0 || s.disabled
	if !mayBeFaulty && !dependsOnOthers && !affectsOthers {
		return
	}
	x.entities[s.ref] = s
	for _, g := range s.groups {
		if g.relation == matching && len(x.groups[g]) > 0 {
			x.duplicates++
		}
		x.groups[g] = append(x.groups[g], s)
	}
}

func (x *index) remove(r ref) {
	s := x.entities[r]
	if s == nil {
		return
	}
	delete(x.entities, r)
	for _, g := range s.groups {
		i := slices.Index(x.groups[g], s)
		x.groups[g] = slices.Delete(x.groups[g], i, i+1)
		if len(x.groups[g]) == 0 {
			delete(x.groups, g)
		} else if g.relation == matching {
			x.duplicates--
		}
	}
}

// put replaces an entity, or deletes it if s is nil. The caller must then call settle.
func (x *index) put(r ref, s *summary) {
	x.noteChange(r, s)
	x.remove(r)
	x.add(s)
}

func (x *index) clone() *index {
	out := &index{entities: maps.Clone(x.entities), groups: maps.Clone(x.groups), takeovers: x.takeovers.clone(), duplicates: x.duplicates}
	for g, members := range x.groups {
		out.groups[g] = slices.Clone(members)
	}
	return out
}

// with returns a copy of the index with some entities replaced, or deleted if they are nil.
func (x *index) with(changed map[ref]*summary) *index {
	out := newIndex()
	for r, s := range x.entities {
		if _, replaced := changed[r]; !replaced {
			out.add(s)
		}
	}

	out.takeovers = x.takeovers.clone()
	for r, s := range changed {
		out.noteRouteOf(x.entities[r])
		out.put(r, s)
	}
	out.settle()
	return out
}
