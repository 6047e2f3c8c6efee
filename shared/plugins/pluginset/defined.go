package pluginset

import (
	"crypto/sha256"
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Defined holds the plugins that one revision of the configuration defines. It is immutable, and nil has none.
type Defined struct {
	all    []*Definition
	byName map[string]*Definition
	digest Digest
}

// Resolve returns the definitions of some entities. Of two with one name, the later one applies. What known has
// already is not loaded again, and if nothing differs, the result is known itself.
func (f *Definer) Resolve(known *Defined, sources []Source) *Defined {
	isSame := func(d *Definition, s Source) bool { return d.Source == s }
	if slices.EqualFunc(known.All(), sources, isSame) {
		return known
	}
	if len(sources) == 0 {
		return nil
	}

	unchanged := map[Source]*Definition{}
	for _, d := range known.All() {
		unchanged[d.Source] = d
	}

	next := &Defined{byName: map[string]*Definition{}}
	var digests []byte
	for _, source := range sources {
		d := unchanged[source]
		if d == nil {
			d = f.define(source, known)
		}
		next.all = append(next.all, d)
		next.byName[d.Name] = d
		digests = append(digests, d.code.digest[:]...)
	}
	next.digest = sha256.Sum256(digests)
	return next
}

// All returns the definitions in the order of their sources. Do not change the list.
func (d *Defined) All() []*Definition {
	if d == nil {
		return nil
	}
	return d.all
}

// Sources returns the entities of the definitions, in a new list.
func (d *Defined) Sources() (sources []Source) {
	for _, definition := range d.All() {
		sources = append(sources, definition.Source)
	}
	return sources
}

// Get returns the definition of a name, or nil.
func (d *Defined) Get(name string) *Definition {
	if d == nil {
		return nil
	}
	return d.byName[name]
}

// Digest identifies what all the definitions run.
func (d *Defined) Digest() Digest {
	if d == nil {
		return Digest{}
	}
	return d.digest
}

// ChangedSince returns the names whose plugin differs from the one in an earlier revision, including new and deleted ones.
func (d *Defined) ChangedSince(before *Defined) map[string]bool {
	changed := map[string]bool{}
	for _, definition := range slices.Concat(before.All(), d.All()) {
		if name := definition.Name; before.Get(name).Digest() != d.Get(name).Digest() {
			changed[name] = true
		}
	}
	return changed
}

// Following returns the installed plugins as a set in which the definitions that current returns take precedence.
// Its lists, such as Ordered and Names, have only the installed ones; see Available.
func (f *Definer) Following(current func() *Defined) *Set {
	s := f.installed.following(current)
	s.definer = f
	return s
}

func (s *Set) following(current func() *Defined) *Set {
	bundled := *s.bundle.plugins
	bundled.defined = current
	bundled.bundledView = &bundled
	bundled.onlyClones = true

	following := *s
	following.defined = current
	following.bundledView = &bundled
	return &following
}

// At returns a copy of s with the definitions of one revision.
func (s *Set) At(defined *Defined) *Set { return s.following(func() *Defined { return defined }) }

// With returns a copy of s that also has the definitions of entities which are not stored yet. Each replaces the definition
// of its name. One whose name is taken is left out, because no revision will have it. Without a Definer, With returns s.
func (s *Set) With(added []Source) *Set {
	if len(added) == 0 || s.definer == nil {
		return s
	}

	known := s.Defined()
	sources := known.Sources()
	for _, d := range s.definer.Resolve(known, added).All() {
		if known.Get(d.Name) != nil || !s.definer.IsTaken(d.Name) {
			sources = append(sources, d.Source)
		}
	}
	return s.At(s.definer.Resolve(known, sources))
}

// Definer returns the one whose method Following made the set, or nil.
func (s *Set) Definer() *Definer { return s.definer }

// Defined returns the definitions that apply now.
func (s *Set) Defined() *Defined {
	if s.defined == nil {
		return nil
	}
	return s.defined()
}

// Available is Ordered with the defined plugins that load.
func (s *Set) Available() []*pdk.Plugin {
	defined := s.Defined()
	list := slices.DeleteFunc(slices.Clone(s.ordered), func(p *pdk.Plugin) bool { return defined.Get(p.Name) != nil })
	for _, d := range defined.All() {
		if p, err := d.Plugin(); err == nil {
			list = append(list, p)
		}
	}
	slices.SortFunc(list, ByPriority)
	return list
}

// Original returns the name of a clone's original, and any other name as it is.
func (s *Set) Original(name string) string {
	if d := s.Defined().Get(name); d != nil && d.Kind == entity.KindClonedPlugins {
		return d.Ref
	}
	return name
}
