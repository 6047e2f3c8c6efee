package lockout

import (
	"bytes"
	"cmp"
	"maps"
	"slices"
	"sync"
	"uuid"

	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/entity"
)

const (
	// maxListed bounds the callers of a List.
	maxListed = 100
	// maxRoutes bounds the takeovers, and the routes of an unjudged guard.
	maxRoutes = 5
)

// finding is a caller that would be refused.
type finding struct {
	usage.Caller

	// consumer is nil for anonymous callers.
	consumer *entity.Consumer
	route    *route
	// place is where it is refused, or nil if no route gets its requests.
	place          *place
	cause          Cause
	plugin, reason string
	isCertain      bool
	// isOfCatchAll is that of its leg. Few callers of a catch-all route send those requests, so they are not listed.
	isOfCatchAll bool
}

// findings collects the parts of a Report.
type findings struct {
	// mu guards the other fields, and the functions of readers, while callers are judged.
	mu      sync.Mutex
	readers map[string]Reader

	certain, uncertain tally
	takeovers          map[string]*Takeover
	// unjudged has routes by the name of a guard, and then by ID.
	unjudged map[string]map[string]*route
	// refusing has the places whose unjudged guards have been noted.
	refusing map[*place]bool

	narrows, isRestricted, isIncomplete bool
}

// tally counts findings, and keeps the first ones.
type tally struct {
	total int
	// consumers has the zero ID for anonymous callers.
	consumers map[uuid.UUID]bool
	first     []finding
}

func newFindings(readers map[string]Reader) *findings {
	return &findings{
		readers:   readers,
		certain:   tally{consumers: map[uuid.UUID]bool{}},
		uncertain: tally{consumers: map[uuid.UUID]bool{}},
		takeovers: map[string]*Takeover{},
		unjudged:  map[string]map[string]*route{},
		refusing:  map[*place]bool{},
	}
}

// narrowsIn notes that the change takes access away in a workspace.
func (f *findings) narrowsIn(workspace string) {
	r := f.readers[workspace]
	f.narrows = true
	f.isRestricted = f.isRestricted || !r.Usage || r.Includes != nil
}

// mayJudge reports whether the reader may learn of the calls of a consumer, which is nil for anonymous callers.
func (f *findings) mayJudge(workspace string, c *entity.Consumer) bool {
	r := f.readers[workspace]
	if !r.Usage || c == nil || r.Includes == nil {
		return r.Usage
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	return r.Includes(consumerOf(c))
}

// hidesCallersOf reports whether the reader may not learn who calls a route.
func (f *findings) hidesCallersOf(r *route) bool {
	f.mu.Lock()
	defer f.mu.Unlock()

	hides := f.readers[r.WorkspaceID].HidesRoute
	isHidden := hides != nil && hides(r.ID, r.Name)
	f.isRestricted = f.isRestricted || isHidden
	return isHidden
}

func (f *findings) add(one finding) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if one.isOfCatchAll && one.place != nil {
		f.addUnjudgedLocked(CatchAllCallers, one.place.route)
		return
	}

	f.narrowsIn(one.route.WorkspaceID)
	if one.isCertain {
		f.certain.add(one)
	} else {
		f.uncertain.add(one)
	}

	if one.place == nil || f.refusing[one.place] {
		return
	}
	f.refusing[one.place] = true
	for c := range one.place.bases {
		if c.Value.isUnjudged() {
			f.addUnjudgedLocked(c.Value.name, one.place.route)
		}
	}
}

func (f *findings) addUnjudged(guard string, r *route) {
	f.mu.Lock()
	defer f.mu.Unlock()
	f.addUnjudgedLocked(guard, r)
}

func (f *findings) addUnjudgedLocked(guard string, r *route) {
	f.narrowsIn(r.WorkspaceID)
	if f.unjudged[guard] == nil {
		f.unjudged[guard] = map[string]*route{}
	}
	f.unjudged[guard][r.ID] = r
}

func (f *findings) addTakeover(r, heir *route, lastCall int64) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.takeovers[r.ID] == nil {
		f.takeovers[r.ID] = &Takeover{Route: f.routeOf(r), TakenBy: f.routeOf(heir)}
	}
	t := f.takeovers[r.ID]
	t.LastCallAt = max(t.LastCallAt, lastCall)
}

func (t *tally) add(f finding) {
	t.total++
	t.consumers[f.Consumer] = true
	if len(t.first) >= maxListed && compareFindings(f, t.first[maxListed-1]) > 0 {
		return
	}

	at, _ := slices.BinarySearchFunc(t.first, f, compareFindings)
	t.first = slices.Insert(t.first, at, f)
	t.first = t.first[:min(len(t.first), maxListed)]
}

// compareFindings puts the latest call first.
func compareFindings(a, b finding) int {
	return cmp.Or(
		cmp.Compare(b.LastCall, a.LastCall),
		cmp.Compare(b.Calls, a.Calls),
		bytes.Compare(a.Consumer[:], b.Consumer[:]),
		bytes.Compare(a.Route[:], b.Route[:]),
	)
}

// report returns nil if there is nothing to say.
func (f *findings) report(coverage usage.Coverage) *Report {
	if !f.narrows && !f.isIncomplete && len(f.takeovers) == 0 {
		return nil
	}

	r := newReport()
	r.Refused = f.listOf(&f.certain)
	r.MayBeRefused = f.listOf(&f.uncertain)
	r.RecordFull = coverage.Full
	r.Restricted = f.isRestricted
	r.Incomplete = f.isIncomplete
	if coverage.Since != 0 {
		r.RecordedSince = &coverage.Since
	}

	for _, t := range f.takeovers {
		r.Takeovers = append(r.Takeovers, *t)
	}
	slices.SortFunc(r.Takeovers, func(a, b Takeover) int {
		return cmp.Or(cmp.Compare(b.LastCallAt, a.LastCallAt), compareRoutes(a.Route, b.Route))
	})
	r.Takeovers = r.Takeovers[:min(len(r.Takeovers), maxRoutes)]

	for _, guard := range slices.Sorted(maps.Keys(f.unjudged)) {
		var routes []Route
		for _, one := range f.unjudged[guard] {
			routes = append(routes, f.routeOf(one))
		}
		slices.SortFunc(routes, compareRoutes)
		r.Unjudged = append(r.Unjudged, Unjudged{Guard: guard, Routes: routes[:min(len(routes), maxRoutes)], Total: len(routes)})
	}
	return r
}

func compareRoutes(a, b Route) int { return cmp.Compare(a.label(), b.label()) }

func (f *findings) listOf(t *tally) List {
	l := List{Total: t.total, Consumers: len(t.consumers), Anonymous: t.consumers[uuid.Nil()], Callers: []Caller{}}
	if l.Anonymous {
		l.Consumers--
	}

	for _, one := range t.first {
		c := Caller{
			Route:      f.routeOf(one.route),
			Cause:      one.cause,
			Plugin:     orNil(one.plugin),
			Reason:     one.reason,
			LastCallAt: one.LastCall,
			Calls:      one.Calls,
		}
		if one.place != nil && one.place.Route != one.route.ID {
			c.TakenBy = new(f.routeOf(one.place.route))
		}
		if one.consumer != nil {
			c.Consumer = f.maskedConsumer(one.consumer)
		}
		l.Callers = append(l.Callers, c)
	}
	return l
}

func (f *findings) maskedConsumer(c *entity.Consumer) *Consumer {
	if mask := f.readers[c.WorkspaceID].Mask; mask != nil {
		return new(mask(consumerOf(c)))
	}
	return new(consumerOf(c))
}

func (f *findings) routeOf(r *route) Route {
	reader := f.readers[r.WorkspaceID]
	out := Route{ID: r.ID, Workspace: reader.Workspace}
	if reader.Routes {
		out.Name = orNil(r.Name)
	}
	return out
}

func consumerOf(c *entity.Consumer) Consumer {
	return Consumer{ID: c.ID, Username: orNil(c.Username), CustomID: orNil(c.CustomID)}
}

func orNil(text string) *string {
	if text == "" {
		return nil
	}
	return &text
}
