package problems

import "github.com/sluice-gateway/sluice/shared/match/chain"

// Of several configs of a plugin, only the most specific runs, even if its condition is false. This file finds
// the guards that such a config turns off. Both get a finding, so that the write of either is warned.

var (
	hidesFinding  = finding{hiddenPlugin, "it replaces a less specific config even for the requests that it does not apply to, so neither runs on those"}
	hiddenFinding = finding{hiddenPlugin, "a more specific config replaces it, but applies to only some requests, so neither runs on the others"}
)

// guardClass is what decides whether one guard can hide another at all. Thousands of guards have few classes.
type guardClass struct {
	filter     uint64
	precedence int
}

func (s *summary) class() guardClass { return guardClass{s.guard.filter, s.guard.precedence} }

func (c guardClass) canHide(other guardClass) bool {
	return c.filter != other.filter && c.precedence > other.precedence
}

// byClass splits guards into lists of one class each.
func byClass[T interface{ class() guardClass }](guards []T) (lists [][]T) {
	indexes := map[guardClass]int{}
	for _, g := range guards {
		i, known := indexes[g.class()]
		if !known {
			i = len(lists)
			indexes[g.class()] = i
			lists = append(lists, nil)
		}
		lists[i] = append(lists[i], g)
	}
	return lists
}

// placedGuard is a guard without an owner, at a place where a more specific config would replace it.
type placedGuard struct {
	*summary
	at place
}

// knowsConsumer reports whether a guard runs after a login. Otherwise no consumer's or group's config replaces it.
func (x *index) knowsConsumer(s placedGuard) bool {
	isLogin := func(other *summary) bool { return other.guard != nil && other.guard.logsIn && other.name != s.name }
	return x.loginAt(s.at, forAnyConsumer(s.config), isLogin) == earlyLogin
}

func (q *search) hiddenPlugins(s *summary) (list []finding) {
	if s.guard == nil || s.guard.mayHide {
		return nil
	}
	if q.hiddenBy(s) != nil {
		list = append(list, hidesFinding)
	}
	if q.hiderOf(s) != nil {
		list = append(list, hiddenFinding)
	}
	return list
}

// hides reports whether a config that applies to only some requests turns another off for the remaining requests.
// The caller must have checked guardClass.canHide.
func (x *index) hides(partial *summary, other placedGuard) bool {
	p := partial.guard
	o := other.guard
	if p.owner == "" && p.config == o.config && !p.endsRequests {
		return false // a copy with a condition can only be meant as an exception
	}
	if p.owner == "" && x.chosenAt(other.at, partial.name, "", partial) != other.summary {
		return false
	}
	return x.isChosenAt(other.at, partial)
}

// hiddenBy returns a guard that s hides, or nil.
func (q *search) hiddenBy(s *summary) *summary {
	if s.guard.filter == 0 {
		return nil
	}
	for _, others := range q.coveredBy(s) {
		if !s.class().canHide(others[0].class()) {
			continue
		}
		for _, other := range others {
			if q.index.hides(s, other) {
				return other.summary
			}
		}
	}
	return nil
}

// coverQuery is equal for the configs of all consumers that have one scope.
type coverQuery struct {
	name    string
	scope   place
	traffic chain.Traffic
	except  *summary
}

// coveredBy returns the guards that would run in the scope of s if s did not exist, by class. It omits the guards
// whose tag allows hiding them.
func (q *search) coveredBy(s *summary) [][]placedGuard {
	key := coverQuery{name: s.name, scope: place{s.workspace, s.route, s.service}, traffic: s.config.Traffic}
	if s.guard.owner == "" {
		key.except = s
	}

	if lists, known := q.covered[key]; known {
		return lists
	}

	var list []placedGuard
	for _, at := range q.index.placesOf(s) {
		other := placedGuard{q.index.chosenAt(at, key.name, "", key.except), at}
		if other.summary == nil || other.guard.mayHide {
			continue
		}
		if s.guard.owner == "" || q.index.knowsConsumer(other) {
			list = append(list, other)
		}
	}

	q.covered[key] = byClass(list)
	return q.covered[key]
}

// hiderOf returns a config that hides s, or nil.
func (q *search) hiderOf(s *summary) *summary {
	x := q.index
	name := s.name
	if s.guard.owner != "" || len(x.groups[groupOf(partialIn, name+s.workspace)]) == 0 {
		return nil
	}

	for _, at := range x.placesOf(s) {
		placed := placedGuard{s, at}
		relations := []relation{partialOn}
		if x.isChosenAt(at, s) && x.knowsConsumer(placed) {
			relations = append(relations, ownPartialOn)
		}
		for _, r := range relations {
			for _, scope := range at.scopes() {
				if partial := q.hiderIn(groupOf(r, name+scope), placed); partial != nil {
					return partial
				}
			}
		}
	}

	return nil
}

// hiderIn returns a config of a group that hides a guard, or nil.
func (q *search) hiderIn(g group, hidden placedGuard) *summary {
	lists, known := q.partials[g]
	if !known {
		lists = byClass(q.index.groups[g])
		q.partials[g] = lists
	}
	for _, partials := range lists {
		if !partials[0].class().canHide(hidden.class()) {
			continue
		}
		for _, partial := range partials {
			if partial.config.AppliesAt(q.index.chainPlace(hidden.at)) && q.index.hides(partial, hidden) {
				return partial
			}
		}
	}
	return nil
}

// ownerOf returns the consumer or group of a guard, or nil.
func (q *search) ownerOf(s *summary) *Entity {
	if s.guard == nil || s.guard.owner == "" {
		return nil
	}
	for _, kind := range []string{"consumers", "consumer_groups"} {
		if owner := q.describe(ref{kind, s.guard.owner}).Entity; owner.ID != "" {
			owner.Name = owner.Key
			return &owner
		}
	}
	return nil
}
