package graph

// IsStored reports whether the store has the entity that the Func adds for an argument. As with View.Keep,
// the caller does not rerun when that changes.
func (f *Func[K, R]) IsStored(v *View, argument K, kind, key string) bool {
	isStored := v.graph.o.IsStored
	callee := View{unit: &Unit{Name: f.unitName(argument)}}
	return isStored != nil && isStored(kind, callee.entityID(kind, key))
}
