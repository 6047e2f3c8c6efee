// Package bolt implements a store in a single bbolt file. A transaction atomically commits
// entities, their index entries, the revision, the root hash and the change set. Open rejects
// a file that is corrupt, empty, in use or written by a newer version. Entity bodies are opaque
// bytes to this package.
//
// Bucket layout, version 1. Names are literal, and <...> stands for a value:
//
//	meta
//	  version                  format version, uint32: 1, or more once newer features were stored
//	  need                     the features that raised it, as JSON
//	  lineage                  random UUID, generated when the store was created
//	  head                     position of the newest revision, extent of the log
//	  cipher                   the data key of an encrypted file, see seal.go
//	entity/<kind>              streamed entities; the bucket's sequence is their count
//	  <id>                     index entries of the entity, then its unmodified body
//	local/<kind>               the same for kinds that are not streamed
//	  <id>
//	unique/<index>             exclusive index entries
//	  <key>                    id
//	multi/<index>              entries of multi-indexes
//	  <length of key><key><id> empty value
//	log
//	  <revision>               change set that created the revision, with a checksum; uint64 big endian
//	stage                      uncommitted data of a bulk load, see stage.go
//	value
//	  <key>                    values that belong to the control plane itself
//	  archive, archive/<revision>  optional change sets that are older than the log, see archive.go
//
// IDs are unique across workspaces, so entity keys need no workspace. The catalog builds the
// index keys and prefixes them with the workspace.
//
// The hash tree of the entities is not stored. It is rebuilt from the bodies on open, which
// also verifies every body against the committed root hash.
package bolt
