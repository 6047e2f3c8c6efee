// Package denial builds the declarations of lists that deny or remove by name; see [trait.Denial].
package denial

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// List describes a list of names that are compared as text. Its paths start at the plugin entity.
type List struct {
	Field string
	// Removes is that of [trait.Denial].
	Removes bool
	// IgnoresCase is set for names such as those of headers.
	IgnoresCase bool
	// Overwritten are lists of name:value that keep the original under such a name from passing too.
	Overwritten []string
	// Only is a list that, unless it is empty, lets no other name pass. It may be "".
	Only string
}

// Declare returns the declarations of lists.
func Declare(lists ...List) (all []trait.Denial) {
	for _, l := range lists {
		all = append(all, trait.Denial{Field: l.Field, Removes: l.Removes, Read: func(plugin schema.Object) trait.Denied { return l.Read(plugin) }})
	}
	return all
}

// Read returns the names of a plugin entity.
func (l List) Read(plugin schema.Object) *Names {
	n := &Names{Listed: l.names(plugin, l.Field), Only: l.names(plugin, l.Only)}
	for _, path := range l.Overwritten {
		for _, pair := range l.names(plugin, path) {
			name, _, _ := strings.Cut(pair, ":")
			n.Stopped = append(n.Stopped, strings.Clone(name))
		}
	}
	slices.Sort(n.Stopped)
	return n
}

func (l List) names(plugin schema.Object, path string) []string {
	names := Strings(schema.Get(plugin, path))
	if l.IgnoresCase {
		for i, name := range names {
			names[i] = strings.ToLower(name)
		}
	}
	slices.Sort(names)
	return names
}

// Strings returns copies of the strings in a decoded list.
func Strings(list any) (texts []string) {
	elements, _ := list.([]any)
	for _, element := range elements {
		if text, ok := element.(string); ok {
			texts = append(texts, strings.Clone(text))
		}
	}
	return texts
}

// Records returns the records in a decoded list.
func Records(list any) (records []schema.Object) {
	elements, _ := list.([]any)
	for _, element := range elements {
		if record, ok := element.(schema.Object); ok {
			records = append(records, record)
		}
	}
	return records
}

// Names is a [trait.Denied] of text. Its lists are sorted.
type Names struct {
	// Listed are the entries of the list, and Stopped the names that the config stops in another way.
	Listed, Stopped []string
	// Only, unless it is empty, has all the names that can pass.
	Only []string
}

// Of returns the Names that list some entries. It keeps the slice.
func Of(entries []string) *Names {
	slices.Sort(entries)
	return &Names{Listed: entries}
}

// IsEmpty implements [trait.Denied].
func (n *Names) IsEmpty() bool { return len(n.Listed) == 0 }

// Admits implements [trait.Denied].
func (n *Names) Admits(other any) bool {
	denied, ok := other.(*Names)
	return ok && slices.ContainsFunc(denied.Listed, n.Passes)
}

// Passes reports whether the config lets a name pass.
func (n *Names) Passes(name string) bool {
	if has(n.Listed, name) || has(n.Stopped, name) {
		return false
	}
	return len(n.Only) == 0 || has(n.Only, name)
}

func has(sorted []string, name string) bool {
	_, found := slices.BinarySearch(sorted, name)
	return found
}
