// Package pluginset holds a set of plugins and what they declare, and imports none of them. The code that wires a
// plane together takes a Set from package plugins and passes it on, so that the plane's other packages link no plugin.
package pluginset

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Set finds plugins by name. It is immutable, except that it may follow the plugins that a configuration defines.
type Set struct {
	ordered []*pdk.Plugin
	byName  map[string]*pdk.Plugin
	bundle  *bundle

	// defined, definer and bundledView are set by Definer.Following. In bundledView, onlyClones is set, because Lua code is not bundled.
	defined     func() *Defined
	definer     *Definer
	bundledView *Set
	onlyClones  bool
}

// NewBundled returns a set whose plugins are the bundled ones. Their names must differ.
func NewBundled(list ...*pdk.Plugin) *Set {
	s := index(list)
	s.bundle = newBundle(s)
	return s
}

// Select returns a set of other plugins, such as the enabled ones, which has the same bundled and defined plugins as s.
// Their names must differ.
func (s *Set) Select(list []*pdk.Plugin) *Set {
	selected := index(list)
	selected.bundle = s.bundle
	selected.defined = s.defined
	selected.bundledView = s.bundledView
	return selected
}

func index(list []*pdk.Plugin) *Set {
	s := &Set{ordered: slices.SortedFunc(slices.Values(list), ByPriority), byName: map[string]*pdk.Plugin{}}
	for _, p := range list {
		s.byName[p.Name] = p
	}
	return s
}

// ByPriority orders plugins as they run: higher priorities first, equal ones in reverse alphabetical order.
func ByPriority(a, b *pdk.Plugin) int {
	if a.Priority != b.Priority {
		return cmp.Compare(b.Priority, a.Priority)
	}
	return strings.Compare(b.Name, a.Name)
}

// Ordered returns the plugins in the order in which they run.
func (s *Set) Ordered() []*pdk.Plugin { return s.ordered }

// Names returns the names of the plugins in alphabetical order.
func (s *Set) Names() []string {
	names := make([]string, 0, len(s.byName))
	for name := range s.byName {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

// ByName returns the named plugin, or nil.
func (s *Set) ByName(name string) *pdk.Plugin {
	d := s.Defined().Get(name)
	switch {
	case d == nil:
		return s.byName[name]
	case s.onlyClones:
		return d.code.clone
	}
	p, _ := d.Plugin() // what does not load is unknown
	return p
}

// Schema returns the schema of the named plugin; see entity.Options.
func (s *Set) Schema(name string) (*schema.Schema, bool) {
	p := s.ByName(name)
	if p == nil {
		return nil, false
	}
	return p.Schema, true
}

// Entities returns the entity kinds that the plugins define; see entity.Options.
func (s *Set) Entities() []*entity.Def {
	var out []*entity.Def
	for _, name := range s.Names() {
		for _, def := range s.byName[name].Entities {
			if !slices.Contains(out, def) {
				out = append(out, def)
			}
		}
	}
	return out
}
