package metrics

import (
	"bytes"
	"slices"
)

// Merge joins two texts in the Prometheus format, which allows each metric family and each series only
// once. A series that is in both has the value from first.
func Merge(first, second []byte) []byte {
	names, families := splitFamilies(first)
	otherNames, others := splitFamilies(second)

	out := make([]byte, 0, len(first)+len(second))
	for _, name := range names {
		out = append(out, families[name]...)
		if other, shared := others[name]; shared {
			out = appendNewSeries(out, families[name], other)
			delete(others, name)
		}
	}
	for _, name := range otherNames {
		out = append(out, others[name]...)
	}
	return out
}

// splitFamilies cuts text before each HELP line. It returns the families' names in order, and their texts.
func splitFamilies(text []byte) (names []string, families map[string][]byte) {
	const help = "# HELP "
	families = map[string][]byte{}
	for len(text) > 0 {
		end := len(text)
		if next := bytes.Index(text, []byte("\n"+help)); next >= 0 {
			end = next + 1
		}
		family := text[:end]
		text = text[end:]

		word, _, _ := bytes.Cut(bytes.TrimPrefix(family, []byte(help)), []byte(" "))
		name := string(word)
		if earlier, repeated := families[name]; repeated {
			family = slices.Concat(earlier, family)
		} else {
			names = append(names, name)
		}
		families[name] = family
	}
	return names, families
}

// appendNewSeries appends the samples of family whose series are not in written.
func appendNewSeries(out, written, family []byte) []byte {
	seriesOf := func(line []byte) string { return string(line[:bytes.LastIndexByte(line, ' ')+1]) }
	known := map[string]bool{}
	for line := range bytes.Lines(written) {
		known[seriesOf(line)] = true
	}

	for line := range bytes.Lines(family) {
		if line[0] != '#' && !known[seriesOf(line)] {
			out = append(out, line...)
		}
	}
	return out
}
