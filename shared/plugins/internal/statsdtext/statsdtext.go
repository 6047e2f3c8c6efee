// Package statsdtext makes user text safe for StatsD and DogStatsD lines, which have no escape syntax.
package statsdtext

import "strings"

// Position is a place in a line. Its value lists the characters that are separators there.
type Position string

// Positions in a line.
const (
	// Prefix is the configured start of a metric name, which may hold tags of its own.
	Prefix Position = ":|"
	// Name is a part of a metric name, or a member of a set. Servers look for tags of any style in names.
	Name Position = ":|,#[]"
	// InlineTag is a tag value in the InfluxDB, Librato or SignalFx style.
	InlineTag Position = Name + "="
	// DogTag is a DogStatsD tag value, in which colons are valid.
	DogTag Position = "|,"
	// DogTagList is configured text among the DogStatsD tags, which may hold several tags.
	DogTagList Position = "|"
)

// Append appends text to b, with an underscore for each separator and control character.
func (p Position) Append(b []byte, text string) []byte {
	for i := range len(text) {
		c := text[i]
		if c < ' ' || strings.IndexByte(string(p), c) >= 0 {
			c = '_'
		}
		b = append(b, c)
	}
	return b
}

// Clean returns text as Append writes it.
func (p Position) Clean(text string) string { return string(p.Append(nil, text)) }
