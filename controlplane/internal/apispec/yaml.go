package apispec

import (
	"cmp"
	"encoding/json"
	"io"
	"slices"

	"go.yaml.in/yaml/v4"
)

// WriteYAML writes a configuration with each entity's name first and its nested entities last. Lines are not
// folded, so that decK's templates stay whole.
func WriteYAML(w io.Writer, config map[string]any) error {
	var root yaml.Node
	if err := root.Encode(withNativeNumbers(config)); err != nil {
		return err
	}
	sortFields(&root)
	text, err := yaml.Dump(&root, yaml.WithIndent(2), yaml.WithLineWidth(-1))
	if err != nil {
		return err
	}
	_, err = w.Write(text)
	return err
}

// withNativeNumbers replaces the numbers that YAML would quote, or write with an exponent.
func withNativeNumbers(node any) any {
	if number, ok := node.(json.Number); ok {
		node, _ = number.Float64()
	}
	if f, ok := node.(float64); ok && f == float64(int64(f)) {
		return int64(f)
	}
	return mapChildren(node, func(_ string, child any) (any, bool) { return withNativeNumbers(child), true })
}

var fieldRanks = map[string]int{"name": -1, "targets": 1, "routes": 1, "plugins": 2}

func sortFields(n *yaml.Node) {
	if n.Kind == yaml.MappingNode {
		pairs := slices.SortedStableFunc(slices.Chunk(n.Content, 2), func(a, b []*yaml.Node) int {
			return cmp.Compare(fieldRanks[a[0].Value], fieldRanks[b[0].Value])
		})
		n.Content = slices.Concat(pairs...)
	}
	for _, child := range n.Content {
		sortFields(child)
	}
}
