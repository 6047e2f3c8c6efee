package declarative

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"regexp"

	"go.yaml.in/yaml/v4"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// yamlParser converts a YAML document, possibly in several pieces, to the Go values that JSON decoding
// yields. An alias shares the value of its anchor, which may be in an earlier piece.
type yamlParser struct {
	source  *documentSource
	names   anchorNames
	anchors map[*yaml.Node]anchor
	// expanded is the size in bytes of all values so far, with aliases expanded.
	expanded int
	// anchoredValues counts the values under anchors, which stay in memory. openAnchors is the number
	// of anchors that enclose the current node.
	anchoredValues, openAnchors int

	// offset is the number of lines before the text being parsed.
	// merged is the number of mapping entries that merge keys have copied in that text.
	offset, merged int
}

type anchor struct {
	value    any
	expanded int
}

func newYAMLParser(s *documentSource) *yamlParser {
	s.isYAML = true
	return &yamlParser{source: s, names: anchorNames{}, anchors: map[*yaml.Node]anchor{}}
}

// anchorNames is a yaml.AliasDataPlugin that keeps anchors between the separately parsed pieces of a
// document.
type anchorNames map[string]*yaml.Node

func (a anchorNames) NewAliasDataContext(yaml.AliasDataServices) (yaml.AliasDataContext, error) {
	return a, nil
}
func (anchorNames) BeginDocument() error                           { return nil }
func (anchorNames) EndDocument() error                             { return nil }
func (a anchorNames) DefineAnchor(name string, n *yaml.Node) error { a[name] = n; return nil }
func (a anchorNames) ResolveAlias(name string) (*yaml.Node, bool, error) {
	return a[name], a[name] != nil, nil
}

// yaml12Directive matches the start of a document up to the end of a "%YAML 1.2" directive.
var yaml12Directive = regexp.MustCompile(`^(?:\s|[#%][^\r\n]*[\r\n])*%YAML[ \t]+1\.2\b`)

// parse reads a piece that starts on the given line of the document.
func (p *yamlParser) parse(text []byte, line int) (any, error) {
	if len(text) > maxPieceValues/flowTokenWeight && estimateNodes(text) > maxPieceValues {
		return nil, atLine(line, errPieceValues)
	}

	// The library rejects this directive. Kong accepts it and still applies the rules of 1.1.
	if bytes.Contains(text, []byte("%YAML")) {
		if at := yaml12Directive.FindIndex(text); at != nil {
			text = bytes.Clone(text)
			text[at[1]-1] = '1'
		}
	}

	p.offset = line - 1
	p.merged = 0
	loader, err := yaml.NewLoader(bytes.NewReader(text), yaml.WithPlugin(p.names))
	if err != nil {
		return nil, fmt.Errorf("create YAML loader: %w", err)
	}

	var root yaml.Node
	if err := loader.Load(&root); errors.Is(err, io.EOF) {
		return nil, errNoObject
	} else if err != nil {
		return nil, libraryError(err, text, p.offset)
	}

	for {
		var next yaml.Node
		if err := loader.Load(&next); errors.Is(err, io.EOF) {
			break
		} else if err != nil {
			return nil, libraryError(err, text, p.offset)
		}
		// An empty document, as after a final "---", is harmless.
		if n := next.Content[0]; n.Kind != yaml.ScalarNode || n.Value != "" {
			return nil, atLine(p.offset+n.Line, errSecondDocument)
		}
	}

	return p.convertValue(root.Content[0], 0)
}

func (p *yamlParser) errorAtNode(n *yaml.Node, message string) error {
	return syntaxError(p.offset+n.Line, n.Column, message)
}

// convertValue converts a node within the limits, and remembers the result if the node has an anchor.
func (p *yamlParser) convertValue(n *yaml.Node, depth int) (any, error) {
	before := p.expanded
	p.expanded += valueBytes + len(n.Value) + p.anchors[n.Alias].expanded
	if p.openAnchors > 0 || n.Anchor != "" {
		p.anchoredValues++
	}

	switch line := p.offset + n.Line; {
	case depth > maxDepth:
		return nil, atLine(line, errTooDeep)
	case p.expanded > p.source.maxExpandedBytes():
		return nil, atLine(line, errExpansion)
	case p.anchoredValues > maxPieceValues:
		return nil, atLine(line, limitErrorf("too many values below anchors: the limit is %d", maxPieceValues))
	case hasUnknownTag(n):
		return nil, p.errorAtNode(n, msgUnknownTag)
	case n.Anchor == "":
		return p.convert(n, depth)
	}

	p.openAnchors++
	v, err := p.convert(n, depth)
	p.openAnchors--
	p.anchors[n] = anchor{v, p.expanded - before}
	n.Content = nil
	return v, err
}

func (p *yamlParser) convert(n *yaml.Node, depth int) (_ any, err error) {
	switch n.Kind {
	case yaml.AliasNode:
		a, complete := p.anchors[n.Alias]
		if !complete {
			return nil, p.errorAtNode(n, "alias *"+n.Value+" is inside its own anchor")
		}
		return a.value, nil
	case yaml.MappingNode:
		return p.convertMapping(n, depth)
	case yaml.SequenceNode:
		out := make([]any, len(n.Content))
		for i, e := range n.Content {
			if out[i], err = p.convertValue(e, depth+1); err != nil {
				return nil, err
			}
		}
		return out, nil
	}

	v, err := convertScalar(n)
	if err != nil {
		return nil, p.errorAtNode(n, err.Error())
	}
	return v, nil
}

func (p *yamlParser) convertMapping(n *yaml.Node, depth int) (any, error) {
	out := make(schema.Object, len(n.Content)/2)
	var bases []schema.Object
	for i := 0; i+1 < len(n.Content); i += 2 {
		key := n.Content[i]
		if key.Kind != yaml.ScalarNode {
			return nil, p.errorAtNode(key, "expected a string as key")
		}

		p.expanded += len(key.Value)
		if key.Anchor != "" || hasUnknownTag(key) {
			if _, err := p.convertValue(key, depth); err != nil {
				return nil, err
			}
		}
		v, err := p.convertValue(n.Content[i+1], depth+1)
		if err != nil {
			return nil, err
		}

		switch _, repeated := out[key.Value]; {
		case key.Tag == "!!merge":
			mappings, ok := asMappings(v)
			if !ok {
				return nil, p.errorAtNode(key, "<< merges only mappings: write <<: *NAME for the anchor &NAME of a mapping")
			}
			bases = append(bases, mappings...)
		case repeated:
			first := 0
			for n.Content[first].Value != key.Value {
				first += 2
			}
			return nil, duplicateKeyError(key.Value, p.offset+n.Content[first].Line, p.offset+key.Line, key.Column)
		default:
			out[key.Value] = v
		}
	}

	err := p.merge(out, bases)
	return out, atLine(p.offset+n.Line, err)
}

// asMappings returns the value of a merge key, which must be a mapping or a list of them.
func asMappings(v any) (mappings []schema.Object, ok bool) {
	items, isList := v.([]any)
	if !isList {
		items = []any{v}
	}
	for _, item := range items {
		mapping, isMapping := item.(schema.Object)
		if !isMapping {
			return nil, false
		}
		mappings = append(mappings, mapping)
	}
	return mappings, true
}

// merge applies merge keys: it adds the members of bases that out lacks.
func (p *yamlParser) merge(out schema.Object, bases []schema.Object) error {
	for _, members := range bases {
		p.merged += len(members)
		if p.merged > maxMerged {
			return limitErrorf("merge keys copy too many values: the limit is %d", maxMerged)
		}
		if p.openAnchors > 0 {
			p.anchoredValues += len(members)
		}
		for name, v := range members {
			if _, given := out[name]; !given {
				out[name] = v
			}
		}
	}
	return nil
}
