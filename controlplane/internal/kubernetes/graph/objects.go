package graph

import (
	"reflect"
	"slices"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
)

// Object returns the latest version of an object, or nil.
func (g *Graph) Object(ref Ref) metav1.Object { return g.objects[ref.Kind][ref.Name] }

// Set adds or replaces an object, which must not be modified afterwards. A nil object deletes it.
func (g *Graph) Set(ref Ref, object metav1.Object) { g.SetPartial(ref, object, nil, nil) }

// Members holds JSON values by their paths in an object, such as "spec.rules[0].name".
type Members map[string]any

// UnknownMembers returns the members of an object's spec that its Go type lacks. The unit must have read the object.
func (v *View) UnknownMembers(object Ref) Members { return v.graph.unknown[object] }

// SetPartial is Set for an object that may have decoded only in part. With an error, its own translators
// run with View.Rejection set, and to other units it is missing.
func (g *Graph) SetPartial(ref Ref, object metav1.Object, unknown Members, decodeErr error) {
	old := g.Object(ref)
	if old == nil && object == nil {
		return
	}

	object, ignored := g.withoutIgnored(ref.Kind, object)
	changed := old == nil || object == nil || !sameInput(ref.Kind, old, object) || !reflect.DeepEqual(decodeErr, g.undecodable[ref])
	changed = changed || !slices.Equal(ignored, g.ignored[ref]) || !reflect.DeepEqual(unknown, g.unknown[ref])

	delete(g.unknown, ref)
	if unknown != nil {
		g.unknown[ref] = unknown
	}
	delete(g.ignored, ref)
	if ignored != nil {
		g.ignored[ref] = ignored
	}
	delete(g.undecodable, ref)
	if decodeErr != nil {
		g.undecodable[ref] = decodeErr
	}

	var touched []indexEntry
	if old != nil {
		deleteNested(g.objects, ref.Kind, ref.Name)
		for _, entry := range g.indexEntries(ref.Kind, old) {
			deleteNested(g.indexed, entry, ref.Name)
			touched = append(touched, entry)
		}
	}
	if object != nil {
		setNested(g.objects, ref.Kind, ref.Name, object)
		for _, entry := range g.indexEntries(ref.Kind, object) {
			setNested(g.indexed, entry, ref.Name, object)
			touched = append(touched, entry)
		}
	}

	if !changed {
		return
	}
	g.epoch++
	for _, entry := range touched {
		g.invalidate(entry)
	}
	g.invalidate(ref)
	g.invalidate(ref.Kind)
	g.scheduleTranslators(ref, object != nil)
}

// scheduleTranslators creates, reruns or removes the units of an object.
func (g *Graph) scheduleTranslators(ref Ref, exists bool) {
	for _, t := range g.o.Translators {
		if t.kind != ref.Kind {
			continue
		}
		key := unitKey{t, ref.Name}
		u := g.units[key]
		if u == nil {
			u = &Unit{Name: t.name + " " + ref.Name.String(), Source: ref, key: key}
			u.run = func(v *View) any { t.run(v, g.Object(ref)); return nil }
			g.units[key] = u
		}
		g.markDirty(u) // also for a removal, so that Flush collects the units that it called
		if !exists {
			g.remove(u)
		}
	}
}

func (g *Graph) indexEntries(kind *Kind, object metav1.Object) []indexEntry {
	var entries []indexEntry
	for _, x := range g.indexes[kind] {
		entries = append(entries, x.entries(object)...)
	}
	return entries
}

// buildIndex fills an index when it is first used. Set maintains it from then on.
func (g *Graph) buildIndex(kind *Kind, x index) {
	if slices.Contains(g.indexes[kind], x) {
		return
	}
	g.indexes[kind] = append(g.indexes[kind], x)
	for name, object := range g.objects[kind] {
		for _, entry := range x.entries(object) {
			setNested(g.indexed, entry, name, object)
		}
	}
}

// sameInput reports whether two versions of an object are equal in everything that translators read.
func sameInput(kind *Kind, a, b metav1.Object) bool {
	return reflect.DeepEqual(translatorInput(kind, a), translatorInput(kind, b))
}

// translatorInput returns a shallow copy of an object without its resource version and unread status.
func translatorInput(kind *Kind, object metav1.Object) metav1.Object {
	input := kind.New()
	fields := reflect.ValueOf(input).Elem()
	fields.Set(reflect.ValueOf(object).Elem())
	input.SetResourceVersion("")
	input.SetManagedFields(nil)
	if status := fields.FieldByName("Status"); status.IsValid() && !kind.ReadsStatus {
		status.SetZero()
	}
	return input
}
