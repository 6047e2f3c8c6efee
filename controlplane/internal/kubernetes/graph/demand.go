package graph

import "maps"

// Missing returns the objects of OnDemand kinds that units ask for and the graph lacks. It first runs the
// units whose inputs changed; the next Flush still returns them.
func (g *Graph) Missing() map[Ref]bool {
	g.runDirty()
	return maps.Clone(g.missing)
}

// IsRead reports whether a unit asks for an object by name.
func (g *Graph) IsRead(ref Ref) bool { return len(g.readers[ref]) > 0 }

// Undecoded returns the members and the error that were passed to SetPartial.
func (g *Graph) Undecoded(ref Ref) (Members, error) { return g.unknown[ref], g.undecodable[ref] }

// trackReaders is called when a unit starts or ceases to read something.
func (g *Graph) trackReaders(dependency any) {
	ref, ok := dependency.(Ref)
	if !ok {
		return
	}
	if g.o.OnRead != nil {
		g.o.OnRead(ref, g.IsRead(ref))
	}
	if !ref.Kind.OnDemand {
		return
	}
	if g.IsRead(ref) && g.Object(ref) == nil {
		g.missing[ref] = true
	} else {
		delete(g.missing, ref)
	}
}
