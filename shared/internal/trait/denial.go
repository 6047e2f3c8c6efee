package trait

import "github.com/sluice-gateway/sluice/shared/schema"

// Denial describes a list that denies or removes by name. A more specific config replaces the whole list, so the control
// plane warns if that config lets an entry pass. Package plugins/internal/denial has the usual kinds.
type Denial struct {
	// Field names the list in messages. It is usually a path, such as "config.deny".
	Field string
	// Removes means that the list removes parts of a message, and refuses no request.
	Removes bool
	// Allows means that the list names what passes. Only a config without such a list then lets an entry pass.
	Allows bool
	// Fix says what to write, or is "" if the more specific config can always repeat the entries.
	Fix string
	// Read returns what a plugin entity denies. The result must not keep the entity in memory.
	Read func(plugin schema.Object) Denied
}

// Denied is what one config does with the names of a Denial. It is safe for concurrent use.
type Denied interface {
	// IsEmpty reports whether the list has no entries.
	IsEmpty() bool
	// Admits reports whether the config lets something pass that another one lists. other is a Denied of the same Denial.
	Admits(other any) bool
}
