package skew

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/cluster/vocabulary"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Use is an entity that needs terms which a node lacks.
type Use struct {
	Kind, ID, Name, Workspace string
	// Terms is sorted.
	Terms []string
}

// affects reports whether a node lacks a kind or anything in it.
func (l Lacks) affects(kind string) bool {
	i, _ := slices.BinarySearch(l, kind)
	return i < len(l) && strings.HasPrefix(l[i], kind)
}

// Find returns which of the lacking terms a stored entity uses. A field that is empty or has its default
// is not used, nor is anything in a disabled entity of a known kind.
func (c *Checker) Find(lacks Lacks, kind, id string, body []byte) Use {
	def := c.kinds.ByKind(kind)
	mayNeedDefinition := kind == "plugins" && c.plugins.Defined() != nil
	if def == nil || body == nil || !(lacks.affects(kind) || mayNeedDefinition) {
		return Use{}
	}

	o, _ := schema.DecodeObject(body) // nodes report an entity that they cannot decode
	use := Use{Kind: kind, ID: id, Name: schema.GetString(o, "name"), Workspace: schema.GetString(o, schema.WorkspaceID)}
	visit := func(term string, isSet bool) {
		if isSet && lacks.Has(term) {
			use.Terms = append(use.Terms, term)
		}
	}

	visit(kind, true)
	if o["enabled"] != false {
		vocabulary.Walker{Enter: lacks.affects, Visit: visit}.Walk(def.Schema, o)
		if d := c.plugins.Defined().Get(use.Name); d != nil && mayNeedDefinition {
			visit(d.Kind, true)
		}
	}

	slices.Sort(use.Terms)
	use.Terms = slices.Compact(use.Terms)
	return use
}
