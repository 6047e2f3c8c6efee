// Package graph translates Kubernetes objects to entities incrementally. Translators are pure
// functions that read objects through a View, which records their dependencies, as a build system
// does. When an object changes, only the units that read it run again, so the cost of a change does
// not grow with the cluster. The package does no I/O.
package graph

import (
	"cmp"
	"iter"
	"maps"
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Options configures a Graph.
type Options struct {
	Config      Config
	Translators []*Translator
	// Validate implements View.Validate.
	Validate func(Entity) error
	// Stored returns the JSON of a stored entity, or nil. If it is nil, there is no store.
	Stored func(kind, id string) []byte
	// OnPanic is called when a translator panics. If it is nil, the panic is not recovered.
	OnPanic func(u *Unit, value any, stack []byte)
	// OnRead, if not nil, is called with the result of IsRead whenever that may have changed.
	OnRead func(ref Ref, isRead bool)
}

// Unit is one run of a Translator for an object, or of a Func for an argument.
type Unit struct {
	// Name is unique and stable across restarts.
	Name string
	// Source is the object that the output is attributed to.
	Source Ref
	// Output is the result of the latest run. It is empty once the unit is removed.
	Output Output

	key          unitKey
	run          func(*View) any
	memoized     bool
	dirty        bool
	result       any
	rejection    error
	rejections   int    // how often the unit was rejected since its inputs changed
	rejectedAt   uint64 // Graph.epoch at the latest rejection
	problem      error
	failure      error // why the unit is quarantined, or nil
	dependencies map[any]struct{}
	facts        []fact
	waitEnded    bool
}

type unitKey struct{ owner, argument any }

// Graph holds the objects and the units. It is not safe for concurrent use.
type Graph struct {
	o       Options
	objects map[*Kind]map[Name]metav1.Object
	indexes map[*Kind][]index
	indexed map[indexEntry]map[Name]metav1.Object
	facts   map[factKey]map[any]int
	units   map[unitKey]*Unit
	// readers maps a Ref, *Kind, indexEntry, factKey or *Unit to the units that read it.
	readers map[any]map[*Unit]struct{}

	undecodable map[Ref]error
	unknown     map[Ref]Members
	ignored     map[Ref][]string // see withoutIgnored
	missing     map[Ref]bool     // see Missing
	allowsWaits bool
	unsupported []string // see SetUnsupported
	// epoch counts the changes of objects.
	epoch uint64

	queue   []*Unit // the dirty units
	unused  []*Unit // memoized units that may have lost their last caller
	changed map[string]*Unit
}

// New returns a graph without objects.
func New(o Options) *Graph {
	return &Graph{
		o:           o,
		objects:     map[*Kind]map[Name]metav1.Object{},
		indexes:     map[*Kind][]index{},
		indexed:     map[indexEntry]map[Name]metav1.Object{},
		facts:       map[factKey]map[any]int{},
		units:       map[unitKey]*Unit{},
		readers:     map[any]map[*Unit]struct{}{},
		changed:     map[string]*Unit{},
		undecodable: map[Ref]error{},
		unknown:     map[Ref]Members{},
		ignored:     map[Ref][]string{},
		missing:     map[Ref]bool{},
	}
}

// Callees returns the units whose results a unit used.
func (u *Unit) Callees() (callees []*Unit) {
	for dependency := range u.dependencies {
		if callee, ok := dependency.(*Unit); ok {
			callees = append(callees, callee)
		}
	}
	return callees
}

// Reads reports whether match is true for something that a unit or its callees read. A list or a search
// in an index is passed as a Ref without a name.
func (u *Unit) Reads(match func(Ref) bool) bool {
	for dependency := range u.dependencies {
		var found bool
		switch d := dependency.(type) {
		case Ref:
			found = match(d)
		case *Kind:
			found = match(Ref{Kind: d})
		case indexEntry:
			found = match(Ref{Kind: d.index.indexedKind()})
		case *Unit:
			found = d.Reads(match)
		}
		if found {
			return true
		}
	}
	return false
}

// Units returns all units, also those without output.
func (g *Graph) Units() iter.Seq[*Unit] { return maps.Values(g.units) }

// Callers returns the units that use a unit's result.
func (g *Graph) Callers(u *Unit) []*Unit { return slices.Collect(maps.Keys(g.readers[u])) }

// Flush runs the units whose inputs changed. It returns the units that ran or were removed, by name.
func (g *Graph) Flush() []*Unit {
	g.runDirty()
	changed := slices.SortedFunc(maps.Values(g.changed), func(a, b *Unit) int { return cmp.Compare(a.Name, b.Name) })
	g.changed = map[string]*Unit{}
	return changed
}

func (g *Graph) runDirty() {
	for len(g.queue) > 0 {
		queue := g.queue
		g.queue = nil

		// Memoized units run first, so that their callers run once.
		for _, memoized := range []bool{true, false} {
			for _, u := range queue {
				if u.dirty && u.memoized == memoized {
					g.run(u)
				}
			}
		}

		for len(g.unused) > 0 {
			u := g.unused[len(g.unused)-1]
			g.unused = g.unused[:len(g.unused)-1]
			if len(g.readers[u]) == 0 && g.units[u.key] == u {
				g.remove(u)
			}
		}
	}
}

func (g *Graph) markDirty(u *Unit) {
	// A rejection is cleared only after an object has changed, and not by the reruns that the rejection
	// itself causes. Otherwise units that read each other's facts could alternate forever.
	if u.rejectedAt != g.epoch {
		u.rejection = nil
		u.rejections = 0
	}
	if !u.dirty {
		u.dirty = true
		g.queue = append(g.queue, u)
	}
}

func (g *Graph) invalidate(dependency any) {
	for u := range g.readers[dependency] {
		g.markDirty(u)
	}
}

func (g *Graph) run(u *Unit) {
	v, result, failure := g.runIsolated(u)
	u.dirty = false
	g.commit(u, v)
	if !reflect.DeepEqual(result, u.result) || !reflect.DeepEqual(failure, u.failure) {
		u.result = result
		u.failure = failure
		g.invalidate(u)
	}
}

func (g *Graph) remove(u *Unit) {
	delete(g.units, u.key)
	u.dirty = false
	u.rejection = nil
	u.problem = nil
	u.failure = nil
	g.commit(u, &View{})
}

// commit replaces a unit's dependencies, facts and output with those that a View recorded.
func (g *Graph) commit(u *Unit, v *View) {
	for dependency := range u.dependencies {
		if _, kept := v.dependencies[dependency]; !kept {
			deleteNested(g.readers, dependency, u)
			g.trackReaders(dependency)
			if callee, ok := dependency.(*Unit); ok {
				g.unused = append(g.unused, callee)
			}
		}
	}

	for dependency := range v.dependencies {
		setNested(g.readers, dependency, u, struct{}{})
		g.trackReaders(dependency)
	}

	if !slices.Equal(u.facts, v.facts) {
		g.countFacts(u.facts, -1)
		g.countFacts(v.facts, 1)
	}

	u.dependencies = v.dependencies
	u.facts = v.facts
	u.Output = v.output
	u.waitEnded = u.waitEnded && v.lacksPlugin
	g.changed[u.Name] = u
}

func (g *Graph) countFacts(facts []fact, delta int) {
	for _, f := range facts {
		if count := g.facts[f.key][f.value] + delta; count == 0 {
			deleteNested(g.facts, f.key, f.value)
		} else {
			setNested(g.facts, f.key, f.value, count)
		}
		g.invalidate(f.key)
	}
}

func setNested[K, L comparable, V any](m map[K]map[L]V, outer K, inner L, value V) {
	if m[outer] == nil {
		m[outer] = map[L]V{}
	}
	m[outer][inner] = value
}

func deleteNested[K, L comparable, V any](m map[K]map[L]V, outer K, inner L) {
	delete(m[outer], inner)
	if len(m[outer]) == 0 {
		delete(m, outer)
	}
}
