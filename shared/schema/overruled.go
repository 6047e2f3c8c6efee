package schema

import "strings"

// LostValue is an input value that the entity does not get.
type LostValue struct {
	Path string
	// Reason does not quote the value.
	Reason string
	// Contradicted means that the input gives the field another value too.
	Contradicted bool
}

// Overruled calls report for each input value that is lost when the shorthands are expanded, such as a port that is
// given together with url. Default values are not reported, because clients fill them in. whole is the complete
// entity, which selects the subschema.
func (s *Schema) Overruled(in, whole Object, report func(LostValue)) {
	if r, _, err := s.selectRecord(whole, Select, nil); err == nil {
		r.reportOverruled(in, "", report)
	}
}

func (r *record) reportOverruled(in Object, prefix string, report func(LostValue)) {
	var expanded Object
	for i := range r.shorthands {
		s := &r.shorthands[i]
		if _, given := in[s.field.Name]; !given {
			continue
		}
		if expanded == nil {
			var err error
			if expanded, err = r.expandShorthands(in); err != nil {
				return // validation reports it
			}
		}
		r.compareShorthand(s, in, expanded, func(lost LostValue) {
			lost.Path = prefix + lost.Path
			report(lost)
		})
	}

	for _, f := range r.nested {
		if below, ok := in[f.Name].(Object); ok {
			f.record.reportOverruled(below, prefix+f.Name+".", report)
		}
	}
}

// compareShorthand reports the fields that a shorthand overwrites, or the shorthand if it sets none.
func (r *record) compareShorthand(s *shorthand, in, expanded Object, report func(LostValue)) {
	name := s.field.Name
	alone := Object{}
	if err := s.expandInto(in[name], alone); err != nil {
		return
	}

	isLost := func(o Object, path string) bool { return !equal(Get(o, path), Get(expanded, path)) }
	targets := leafPaths(alone, "")
	setsNone := s.field.isChosen(in[name])
	for _, path := range targets {
		target := r.fieldAt(strings.Split(path, "."))
		switch {
		case !target.isChosen(Get(in, path)) || !isLost(in, path):
		case isBlank(Get(expanded, path)):
			report(LostValue{Path: path, Reason: "ignored, because " + name + " also sets it; give only one of the two"})
		default:
			report(LostValue{Path: path, Reason: name + " gives it another value; give only one of the two", Contradicted: true})
		}
		setsNone = setsNone && isLost(alone, path)
	}

	if !setsNone {
		return
	}
	if len(targets) == 0 {
		report(LostValue{Path: name, Reason: "ignored, because it no longer has an effect"})
	} else {
		report(LostValue{Path: name, Reason: "ignored in favor of " + strings.Join(targets, ", ")})
	}
}

// isChosen reports whether a value is neither blank nor the default. f may be nil.
func (f *field) isChosen(v any) bool { return f != nil && !isBlank(v) && !f.isDefault(v) }

// leafPaths returns the dotted paths of the values in o that are not objects.
func leafPaths(o Object, prefix string) (paths []string) {
	for _, name := range sortedKeys(o) {
		if below, ok := o[name].(Object); ok {
			paths = append(paths, leafPaths(below, prefix+name+".")...)
		} else {
			paths = append(paths, prefix+name)
		}
	}
	return paths
}
