package declarative

import "github.com/sluice-gateway/sluice/shared/schema"

// dumpMark is the entry of _plugin_configs in which a dump has keep_existing_ids. decK refuses unknown fields
// everywhere else, and ignores an entry that no plugin names.
const dumpMark = "_sluice"

// keyPasswordHashes is the member of dumpMark which says that 40 hex digits are a hash. decK refuses "_transform: false".
const keyPasswordHashes = "password_hashes"

const dumpMarkPath = "_plugin_configs." + dumpMark + ".keep_existing_ids"

// liftDumpMark copies a dump's keep_existing_ids to _info, where a file can also set it. A value
// that is already there wins.
func liftDumpMark(top schema.Object) {
	keep := schema.Get(top, dumpMarkPath)
	info, isRecord := top["_info"].(schema.Object)
	if keep == nil || (!isRecord && top["_info"] != nil) {
		return
	}
	top["_info"] = mergeObjects(schema.Object{"keep_existing_ids": keep}, info)
}
