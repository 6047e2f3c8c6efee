// Package skew handles version skew: data planes, called nodes here, and control planes of different versions in one cluster.
//
// Terms:
//   - A term names a feature of the schemas: a kind ("routes"), a field ("routes.filters"), an enum value ("routes.protocols=ws")
//     or a plugin ("plugins:acl"). Its subject is the part before the first dot.
//   - A vocabulary is the set of terms that a binary understands. Package vocabulary derives it.
//   - A node lacks a term if this control plane has it, the node does not, and that matters to the node. See [Lacks].
//   - A node is outdated if its vocabulary is older than the last release's. It gets no configuration. See [ErrOutdated].
//   - An entity uses a term if it is of that kind or plugin, or sets that field or value. See [Checker.Find].
//   - A format is the version number of the stored data. A control plane refuses a store whose format is newer than its own.
//
// [Checker] finds the terms that a node lacks and the entities that use them. [Guard] refuses a write that would add such a use.
// [FormatGuard] keeps the store's format in line with its contents, so that older control planes refuse what they would misread.
package skew

import (
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"github.com/sluice-gateway/sluice/shared/cluster/vocabulary"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
)

// maxCached bounds each cache of a Checker. A fleet needs one entry for each version and set of plugins.
const maxCached = 64

// Checker compares nodes with this control plane. It is safe for concurrent use.
type Checker struct {
	kinds   *entity.Kinds
	plugins *pluginset.Set
	// terms is the control plane's sorted vocabulary.
	terms []string
	// released returns the result of releasedTerms.
	released func() []string
	// ignorable holds the kinds that a node does not need if it does not know them.
	ignorable map[string]bool

	mu    sync.Mutex
	lacks map[[sha256.Size]byte]Lacks

	scanMu sync.Mutex
	scans  map[string]*scan
}

// NewChecker returns a Checker for the given kinds and enabled plugins.
func NewChecker(kinds *entity.Kinds, enabled *pluginset.Set) *Checker {
	c := &Checker{
		kinds:     kinds,
		plugins:   enabled,
		terms:     slices.Sorted(maps.Keys(vocabulary.Of(kinds, enabled.Names()))),
		released:  sync.OnceValue(func() []string { return releasedTerms(enabled.Bundled()) }),
		ignorable: map[string]bool{},
		lacks:     map[[sha256.Size]byte]Lacks{},
		scans:     map[string]*scan{},
	}
	ofPlugins := enabled.Entities()
	for _, def := range kinds.All() {
		c.ignorable[def.Kind()] = def.Schema.NotExported || slices.Contains(ofPlugins, def)
	}
	return c
}

// Build is what a node reports about its binary.
type Build struct {
	// Plugins maps the enabled plugins to their schema hashes.
	Plugins map[string][]byte
	// Vocabulary is the node's encoded vocabulary. Without one, the node is outdated.
	Vocabulary []byte
}

// Lacks is the sorted list of the control plane's terms that a node does not have. The fields of a listed
// term are left out. It is immutable.
type Lacks []string

// Has reports whether the node lacks a term.
func (l Lacks) Has(term string) bool {
	_, found := slices.BinarySearch(l, term)
	return found
}

// Compare returns what a node lacks, or ErrOutdated.
func (c *Checker) Compare(b Build) (Lacks, error) {
	if len(b.Vocabulary) == 0 {
		return nil, ErrOutdated
	}

	key := sha256.Sum256(fmt.Appendf(nil, "%x", b))
	c.mu.Lock()
	defer c.mu.Unlock()

	if lacks, found := c.lacks[key]; found {
		return lacks, nil
	}

	reported, err := vocabulary.Decode(b.Vocabulary)
	if err != nil {
		return nil, err
	}
	if c.isOutdated(reported) {
		return nil, ErrOutdated
	}

	var lacks Lacks
	for _, term := range c.terms {
		if c.isLacking(b, reported, term) {
			lacks = append(lacks, term)
		}
	}

	if len(c.lacks) == maxCached {
		clear(c.lacks)
	}
	c.lacks[key] = lacks
	return lacks, nil
}

// isLacking reports whether a term of this control plane belongs in a node's Lacks. Only the outermost unknown term does.
//
// For example:
//   - A node knows "routes" but not "routes.filters". It lacks "routes.filters". "routes.filters.redirect" is left out, because its parent is unknown.
//   - A node knows "routes.protocols=", which marks the field as an enum, but not "routes.protocols=ws". It lacks that value.
//   - A node knows "plugins:acl", but the plugin is not enabled on it. It lacks nothing.
//   - A node is too old to know "plugins:forward-auth". It lacks that term, and the plugin's fields are left out.
func (c *Checker) isLacking(b Build, reported vocabulary.Set, term string) bool {
	subject, field, _ := strings.Cut(term, ".")
	if name, isPlugin := strings.CutPrefix(subject, "plugins:"); isPlugin {
		if _, enabled := b.Plugins[name]; !enabled {
			// If the operator only left the plugin out, the node knows that it cannot run these configs and holds them back, so it misapplies nothing.
			tooOld := c.plugins.Bundled().ByName(name) != nil && !reported[subject]
			return field == "" && tooOld
		}
	}

	if reported[term] || isForControlPlane(term) {
		return false
	}
	if field == "" {
		return !c.ignorable[subject]
	}
	if path, _, isValue := strings.Cut(term, "="); isValue {
		return reported[path+"="]
	}
	return reported[term[:strings.LastIndexByte(term, '.')]]
}

// isForControlPlane reports whether a term has no effect on a node. Partials are merged into their plugins.
func isForControlPlane(term string) bool {
	subject, field, _ := strings.Cut(term, ".")
	return subject == "partials" || slices.Contains([]string{"partials", "tags", "created_at", "updated_at"}, field)
}
