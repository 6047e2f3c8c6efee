package graph

// Stored returns the JSON of the stored version of one of the unit's entities, or nil. The functions in this file
// and Keep make a unit's output depend on earlier runs. The unit does not rerun when their results change. A stateless
// leader passes on to its successor only what Keep has kept.
func (v *View) Stored(kind, key string) []byte { return v.storedBy(v.unit.Name, kind, key) }

// IsStored reports whether the store has the entity that the Func adds for an argument.
func (f *Func[K, R]) IsStored(v *View, argument K, kind, key string) bool {
	return v.storedBy(f.unitName(argument), kind, key) != nil
}

// IsStoredFor reports whether the store has the entity that the named Translator adds for an object.
func (v *View) IsStoredFor(translator string, object Name, kind, key string) bool {
	return v.storedBy(translator+" "+object.String(), kind, key) != nil
}

func (v *View) storedBy(unit, kind, key string) []byte {
	if v.graph.o.Stored == nil {
		return nil
	}
	return v.graph.o.Stored(kind, entityID(unit, kind, key))
}
