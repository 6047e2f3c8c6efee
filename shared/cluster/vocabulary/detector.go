package vocabulary

import (
	"bytes"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/cluster/staging"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Bundle is the registry of bundled plugins. Custom plugins and their kinds belong to no release.
type Bundle interface {
	Names() []string
	Schema(name string) (*schema.Schema, bool)
	Entities() []*entity.Def
	PartialSlots() map[string]entity.PartialSlot
}

// kindsOf returns the kinds with the fields of every router flavor.
func kindsOf(b Bundle) *entity.Kinds {
	return entity.NewKinds(entity.Options{Flavor: entity.Expressions, Plugins: b.Schema, PartialSlots: b.PartialSlots(), Extra: b.Entities()})
}

// Detector finds the entities that need CurrentFormat, by comparing the schemas with those of LastRelease. It is
// safe for concurrent use.
type Detector struct {
	kinds *entity.Kinds
	// newer holds the terms that the release lacks. A field's term with defaultOnly means that the release
	// cannot store the field at all.
	newer Set
	// hints holds, by kind, strings of which a body with one of those terms contains at least one.
	hints map[string][][]byte
}

// NewDetector returns a Detector for the bundled plugins. It takes some milliseconds.
func NewDetector(b Bundle) *Detector { return newDetector(b, Released()) }

func newDetector(b Bundle, released Set) *Detector {
	d := &Detector{kinds: kindsOf(b), newer: Set{}, hints: map[string][][]byte{}}
	eachStored(d.kinds, b.Names(), func(term string, f *schema.Field) {
		term, unsupported := strings.CutSuffix(term, defaultOnly)
		if !released.lacks(term) {
			return
		}
		if !unsupported {
			d.add(term)
		}
		if f != nil && !released[term+defaultOnly] {
			d.add(term + defaultOnly)
		}
	})
	return d
}

// lacks reports whether a term is missing although the kind, record or list of values that holds it is not.
func (s Set) lacks(term string) bool {
	if s[term] {
		return false
	}
	if field, _, isValue := strings.Cut(term, "="); isValue {
		return s[field+"="]
	}
	end := strings.LastIndexAny(term, ".:")
	return end < 0 || s[term[:end]] || s[term[:end]+defaultOnly]
}

func (d *Detector) add(term string) {
	d.newer[term] = true
	term = strings.TrimSuffix(term, defaultOnly)
	term = strings.TrimSuffix(term, extended)
	kind := term
	hint := ""
	if end := strings.IndexAny(term, ".:"); end >= 0 {
		kind = term[:end]
		hint = term[strings.LastIndexAny(term, ".:=")+1:]
	}
	if IsAboutClaims(term) {
		hint = claimsHint
	}
	if !slices.ContainsFunc(d.hints[kind], func(known []byte) bool { return string(known) == hint }) {
		d.hints[kind] = append(d.hints[kind], []byte(hint))
	}
}

// Kinds returns the sorted kinds whose entities can need CurrentFormat.
func (d *Detector) Kinds() []string { return slices.Sorted(maps.Keys(d.hints)) }

// ToStore returns what a control plane needs for an entity. A field counts even if it has its default or the
// entity is disabled, because a release refuses to edit an entity that has an unknown field.
func (d *Detector) ToStore(kind string, body []byte) Need { return d.find(kind, body, true) }

// ToServe returns what a data plane needs for a streamed entity. A field that has its default does not count.
func (d *Detector) ToServe(kind, id string, body []byte) Need {
	return d.find(servedKind(kind, id), body, false)
}

// servedKind returns the kind whose schema a streamed entity has.
func servedKind(kind, id string) string {
	if kind == staging.StableKind {
		kind, _, _ = strings.Cut(id, "/")
	}
	return kind
}

func (d *Detector) find(kind string, body []byte, countDefaults bool) Need {
	hasHint := slices.ContainsFunc(d.hints[kind], func(hint []byte) bool { return bytes.Contains(body, hint) })
	if body == nil || !hasHint {
		return Need{}
	}

	found := Set{}
	visit := func(term string, isSet bool) {
		if (isSet && d.newer[term]) || (countDefaults && d.newer[term+defaultOnly]) {
			found[term] = true
		}
	}

	visit(kind, true)
	o, _ := schema.DecodeObject(body) // no version can use an entity that does not decode
	Walker{Enter: func(string) bool { return true }, Visit: visit}.Walk(d.kinds.ByKind(kind).Schema, o)
	if len(found) == 0 {
		return Need{}
	}
	return NeedOf(CurrentFormat, slices.Sorted(maps.Keys(found))...)
}
