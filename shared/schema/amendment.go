package schema

// Amendment is the result of a Field.Check or EntityCheck.Func that accepts a list, map or record and
// changes it, as Lua validators do. Like fs.SkipDir, it is an error that reports no failure.
//
// As in Kong, Process keeps the change only if the check belongs to the entity or to one of its own
// fields, not to a nested record, and only for Insert, Upsert, Update and Import. It does not validate
// the new value.
type Amendment struct {
	// Value replaces the value that was checked, and has the same type.
	Value any
}

func (*Amendment) Error() string { return "the check changed the value" }
