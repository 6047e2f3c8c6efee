package problems

import (
	"cmp"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxPerCheck bounds the problems of one check in one workspace that a search finds in the configuration.
const maxPerCheck = 1000

// search collects the problems of one state of the configuration.
type search struct {
	tx      store.Tx
	kinds   *entity.Kinds
	plugins *pluginset.Set
	// index is nil if only single entities can be checked.
	index *index
	// draft holds the summaries of the uncommitted entities of a dry run.
	draft map[ref]*summary
	// bodies holds all of those entities, and is nil without a dry run.
	bodies *draftBodies
	// overlay holds the bodies of those that threatsTo needs.
	overlay []store.Change
	// threats caches isolation.Workspace.Threats by workspace ID.
	threats map[string]map[string]isolation.Threats
	// logins caches loginOf.
	logins map[loginQuery]loginOrder
	// offers caches isOffered.
	offers map[group]bool
	// columns caches column.
	columns columns
	// covered caches coveredBy, partials the classes of hiderIn, and open caches isOpen.
	covered  map[coverQuery][][]placedGuard
	partials map[group][][]*summary
	open     map[openQuery]bool
	// denials caches denialsAround.
	denials map[coverQuery][]*summary
	// lackCountries returns the number of data planes without country data. It is nil except for a change.
	lackCountries func() int
	// counts is keyed by check and workspace ID.
	counts     map[[2]string]int
	found      []*Problem
	incomplete bool
}

func (c *Checker) newSearch(tx store.Tx, x *index) *search {
	return &search{
		tx:       tx,
		kinds:    c.o.Kinds,
		plugins:  c.o.Plugins,
		index:    x,
		logins:   map[loginQuery]loginOrder{},
		counts:   map[[2]string]int{},
		threats:  map[string]map[string]isolation.Threats{},
		columns:  columns{},
		offers:   map[group]bool{},
		covered:  map[coverQuery][][]placedGuard{},
		open:     map[openQuery]bool{},
		partials: map[group][][]*summary{},
		denials:  map[coverQuery][]*summary{},
	}
}

func (q *search) checkAll() {
	for _, s := range q.sortedEntities(func(s *summary) bool { return len(q.findingsOf(s)) > 0 }) {
		q.check(s)
	}
}

// sortedEntities goes by ID, so that every search keeps the same problems when it reaches maxPerCheck.
func (q *search) sortedEntities(selects func(*summary) bool) (list []*summary) {
	for _, s := range q.index.entities {
		if selects(s) {
			list = append(list, s)
		}
	}
	slices.SortFunc(list, func(a, b *summary) int { return cmp.Compare(a.id, b.id) })
	return list
}

func (q *search) check(s *summary) {
	for _, f := range q.findingsOf(s) {
		q.addFinding(s, f)
	}
}

func (q *search) findingsOf(s *summary) []finding {
	if s == nil {
		return nil
	}

	list := slices.Concat(s.findings, q.threatsTo(s), q.brokenReferences(s), q.missingCountries(s))
	if s.validity != nil {
		list = append(list, checkExpiry(s.validity.status, s.validity.notice)...)
	}
	if q.index == nil || len(q.index.groups[s.upstream]) > 0 { // an upstream's targets have their own ports
		list = slices.DeleteFunc(list, func(f finding) bool { return f.check == wrongPort })
	}

	if q.index == nil {
		return list
	}

	if s.needsConsumer && s.config != nil {
		switch q.loginOf(s) {
		case earlyLogin, loginBetweenVisits:
		case lateLogin:
			list = append(list, finding{lateAuthentication, "it needs a consumer, but runs before every authentication plugin"})
		case noLogin:
			list = append(list, finding{noAuthentication, "it needs a consumer, but no authentication plugin runs where it applies"})
		}
	}

	list = append(list, q.absentConsumer(s)...)
	list = append(list, q.index.absentClaims(s)...)
	list = append(list, q.index.unreachedLiterals(s)...)
	list = append(list, q.emptySelections(s)...)
	list = append(list, q.index.uncountedLogins(s)...)
	list = append(list, q.index.emptyScope(s)...)

	if q.index.duplicateOf(s) != nil {
		list = append(list, duplicateFinding)
	}
	list = append(list, q.bypassedGuards(s)...)
	list = append(list, q.replacedDenials(s)...)
	return slices.Concat(list, q.index.missedPreflights(s), q.index.uncoveredSNI(s), q.hiddenPlugins(s), q.openLogins(s))
}

func (q *search) addFinding(s *summary, f finding) {
	key := [2]string{string(f.check), s.workspace}
	if q.counts[key] == maxPerCheck {
		q.incomplete = true
		return
	}

	before := len(q.found)
	p := q.add(f.check, s.ref, "%s", f.message)
	q.counts[key] += len(q.found) - before
	p.Fix = cmp.Or(s.fixes[f], p.Fix)
	p.errorIf(s.omits(f))

	switch f {
	case emptyScopeFinding:
		p.Related = q.describe(ref{kindServices, s.service}).Entity
		p.Fix = emptyScopeFix
	case duplicateFinding:
		p.Related = q.describe(q.index.duplicateOf(s).ref).Entity
	case hidesFinding:
		p.Entity.For = q.ownerOf(s)
		p.Related = q.describe(q.hiddenBy(s).ref).Entity
	case hiddenFinding:
		hider := q.hiderOf(s)
		p.Related = q.describe(hider.ref).Entity
		p.Related.For = q.ownerOf(hider)
	case openFinding:
		p.Related = q.describe(ref{kindRoutes, q.openRouteOf(s)}).Entity
	}

	switch f.check {
	case bypassedGuard:
		q.explainBypass(p, s)
	case replacedDenial:
		q.explainReplacement(p, s)
	}
}

// allows reports whether an entity has the tag that turns a check off.
func allows(o schema.Object, c check) bool {
	return slices.Contains(texts(o["tags"]), allowTag+string(c))
}

// add returns a problem of an entity. It records it unless the entity is gone, or allows it with a tag.
func (q *search) add(c check, r ref, format string, args ...any) *Problem {
	l := q.describe(r)
	p := c.at(l.Entity, format, args...)
	if l.ID != "" && !l.allows(c) {
		q.found = append(q.found, p)
	}
	return p
}

// label is what a problem needs of its entity. It is zero for one that does not exist.
type label struct {
	Entity
	tags []string
}

func labelOf(def *entity.Def, id string, o schema.Object) label {
	if def == nil || o == nil {
		return label{}
	}
	e := Entity{
		Kind:        def.Kind(),
		ID:          id,
		Name:        text(o, "name"),
		Key:         text(o, def.Schema.EndpointKey),
		WorkspaceID: text(o, schema.WorkspaceID),
		Route:       text(o, "route.id"),
		Service:     text(o, "service.id"),
	}
	return label{e, texts(o["tags"])}
}

func (q *search) label(r ref) label {
	if s := q.draft[r]; s != nil {
		return *s.label
	}
	if body := q.bodies.ofKind(r.kind)[r.id]; len(body) > 0 {
		o, _ := schema.DecodeObject(body) // the catalog has encoded it
		return labelOf(q.kinds.ByKind(r.kind), r.id, o)
	}
	return labelOf(q.kinds.ByKind(r.kind), r.id, q.read(r))
}

func (q *search) describe(r ref) label { return q.locate(r, q.label(r)) }

// locate completes an entity's label with its workspace, route and service.
func (q *search) locate(r ref, l label) label {
	l.Workspace = defaultWorkspace
	if l.WorkspaceID != "" {
		l.Workspace = q.workspaceName(l.WorkspaceID)
	}
	switch {
	case r.kind == kindRoutes:
		l.Route = r.id
	case r.kind == kindServices:
		l.Service = r.id
	case l.Route != "":
		route := q.label(ref{kindRoutes, l.Route})
		l.On = "route " + cmp.Or(route.Name, l.Route)
		l.Service = cmp.Or(l.Service, route.Service)
	case l.Service != "":
		l.On = "service " + cmp.Or(q.label(ref{kindServices, l.Service}).Name, l.Service)
	}
	return l
}

// read returns a stored entity, or nil if it is missing or unreadable.
func (q *search) read(r ref) schema.Object {
	body, err := q.tx.Get(r.kind, r.id)
	if err != nil {
		return nil
	}
	o, _ := schema.DecodeObject(body)
	return o
}
