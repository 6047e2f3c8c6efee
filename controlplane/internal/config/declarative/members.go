package declarative

import (
	"slices"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// kindMembers is the kind of consumer group memberships. Documents may also nest them under a consumer
// or a group.
const kindMembers = "consumer_group_consumers"

// nestedMembers describes a nested list of memberships.
type nestedMembers struct {
	key string
	// parentField is the membership's reference to the enclosing entity.
	// childField is its reference to the listed entity.
	// name is the name field of the listed entity.
	parentField, childField, name string
}

// membershipList reports whether a key of an entity lists memberships: a consumer's groups, under decK's
// key or the kind's name, or a group's consumers.
func membershipList(def *entity.Def, key string) (nestedMembers, bool) {
	switch {
	case def.Kind() == "consumers" && (key == "groups" || key == "consumer_groups"):
		return nestedMembers{key, "consumer", "consumer_group", "name"}, true
	case def.Kind() == "consumer_groups" && key == "consumers":
		return nestedMembers{key, "consumer_group", "consumer", "username"}, true
	}
	return nestedMembers{}, false
}

// addMembers adds the memberships in a list. Entries are names, or objects with an ID or name; their
// other fields are ignored, since that entity is declared elsewhere. A membership listed on both sides
// is added once, whether by ID or by name.
func (f *flattener) addMembers(n nestedMembers, v any, parentRef schema.Object, parentName any, at *pathNode) error {
	if !isList(v) {
		if v != nil {
			f.addError(at.path(), "expected an array")
		}
		return nil
	}

	return eachItem(v, func(i int, e any) error {
		at := &pathNode{at.parent, at.key, i}
		if reference, changed := f.reader.read(&referenceField, e); changed {
			e = reference
		}

		child := schema.Object{}
		switch e := e.(type) {
		case string:
			child[n.name] = e
		case schema.Object:
			for _, key := range []string{"id", n.name} {
				if text, ok := e[key].(string); ok && len(child) == 0 {
					child[key] = text
				}
			}
		}

		if len(child) == 0 {
			f.addError(at.path(), "expected a "+n.name+" or an object with id or "+n.name)
			return nil
		}

		fields := schema.Object{n.parentField: parentRef, n.childField: child}
		f.info.applyTagsAndDefaults(f.s.names[kindMembers], fields)
		if err := f.checkLimits(fields, at); err != nil {
			return err
		}
		listed := referenceOf(child) + schema.GetString(child, n.name) // child has either an ID or a name
		isNew := f.recordMembership(n, listed, referenceOf(parentRef), referenceOf(parentName))
		if entry, _ := e.(schema.Object); schema.GetString(entry, n.name) != "" {
			child[n.name] = entry[n.name] // the catalog warns if it disagrees with the ID
		}
		if isNew {
			f.add(f.s.names[kindMembers], fields, "", at)
		}
		return nil
	})
}

// recordMembership records a membership and reports whether it is new. It records it under both the ID
// and the name of the enclosing entity, because the other side may list the same membership by either.
func (f *flattener) recordMembership(n nestedMembers, listed string, lister ...string) bool {
	if f.members == nil {
		f.members = map[[2]string]bool{}
	}
	first := true
	for _, text := range slices.Compact(lister) {
		pair := [2]string{text, listed}
		if n.parentField != "consumer" {
			pair = [2]string{listed, text}
		}
		if text != "" {
			first = first && !f.members[pair]
			f.members[pair] = true
		}
	}
	return first
}
