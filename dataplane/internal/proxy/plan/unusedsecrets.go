package plan

import (
	"path"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// usedReferences returns the vault references that an entity needs. body must be valid JSON.
func usedReferences(s *schema.Schema, body []byte) (references []string) {
	o, _ := schema.DecodeObject(body)
	removeUnusedSecrets(s, o)
	s.ReplaceReferences(o, func(reference string) string {
		references = append(references, reference)
		return reference
	})
	return references
}

// removeUnusedSecrets deletes the referenceable fields that are unsupported, or have no effect according to
// the conditions in a plugin's hints, such as redis.password with a local policy.
func removeUnusedSecrets(s *schema.Schema, o schema.Object) {
	if s.Subschema == nil {
		return
	}
	name, _ := o[s.SubschemaKey].(string)
	if sub, known := s.Subschema(name); known {
		removeUnused(&schema.Field{Fields: sub.Fields}, o, "", nil)
	}
}

// removeUnused walks the value of f. prefix is its path, and unused holds the patterns of unused paths.
func removeUnused(f *schema.Field, value any, prefix string, unused []string) {
	if list, ok := value.([]any); ok && f.Elements != nil {
		for _, element := range list {
			removeUnused(f.Elements, element, prefix, unused)
		}
	}

	record, _ := value.(schema.Object)
	unused = append(unusedPatterns(f.Hints, record, prefix), unused...)
	for i := range f.Fields {
		member := &f.Fields[i]
		at := prefix + member.Name + "."
		if member.Unsupported {
			unused = append(unused, at+"*")
		}

		isUnused := slices.ContainsFunc(unused, func(pattern string) bool {
			matches, _ := path.Match(pattern, at) // a malformed pattern matches nothing
			return matches
		})
		if isUnused && isReferenceable(member) {
			delete(record, member.Name)
		}
		removeUnused(member, record[member.Name], at, unused)
	}
}

func isReferenceable(f *schema.Field) bool {
	if f == nil {
		return false
	}
	return f.Referenceable || isReferenceable(f.Elements) || isReferenceable(f.Values)
}

func unusedPatterns(hints *schema.Hints, record schema.Object, prefix string) (patterns []string) {
	if hints == nil {
		return nil
	}
	for _, c := range hints.Conditions {
		if isUnmet(c, record) {
			for _, field := range c.Fields {
				patterns = append(patterns, prefix+field+".*")
			}
		}
	}
	return patterns
}

// isUnmet reports whether a condition is known not to hold. A field without a value decides nothing.
func isUnmet(c schema.FieldCondition, value any) bool {
	for name := range strings.SplitSeq(c.If, ".") {
		record, _ := value.(schema.Object)
		value = record[name]
	}
	if len(c.Is) == 0 {
		return value == false
	}
	switch value := value.(type) {
	case string:
		return !slices.Contains(c.Is, value) && !schema.IsReference(value)
	case []any:
		return !slices.ContainsFunc(c.Is, func(wanted string) bool { return slices.Contains(value, any(wanted)) })
	}
	return false
}
