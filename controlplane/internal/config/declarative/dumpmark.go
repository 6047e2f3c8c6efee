package declarative

import "github.com/sluice-gateway/sluice/shared/schema"

// This file moves a dump's keep_existing_ids between its two places. 0.6.0 reads it only in _info, where decK
// refuses it. A control plane writes both, because released commands save its response as it is.

// dumpMark is the entry of _plugin_configs in which a dump has keep_existing_ids. decK refuses unknown fields
// everywhere else, and ignores an entry that no plugin names.
const dumpMark = "_sluice"

const dumpMarkPath = "_plugin_configs." + dumpMark + ".keep_existing_ids"

// liftDumpMark copies a dump's keep_existing_ids to _info, where older control planes read it too. A value
// that is already there wins.
func liftDumpMark(top schema.Object) {
	keep := schema.Get(top, dumpMarkPath)
	info, isRecord := top["_info"].(schema.Object)
	if keep == nil || (!isRecord && top["_info"] != nil) {
		return
	}
	top["_info"] = mergeObjects(schema.Object{"keep_existing_ids": keep}, info)
}

// ForDeck removes keep_existing_ids from _info, if the dump also has it where decK accepts it. A dump by 0.6.0
// does not, and stays as it is.
func (f *DumpFile) ForDeck() {
	if schema.Get(f.meta, dumpMarkPath) != true {
		return
	}

	info, _ := f.meta["_info"].(schema.Object)
	delete(info, "keep_existing_ids")
	if len(info) == 0 {
		delete(f.meta, "_info")
	}
}
