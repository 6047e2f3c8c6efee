// Package vocabulary derives from the schemas what a binary understands, so that a control plane can
// tell what a data plane of another version would ignore, and stored data can say which format version it
// needs. A vocabulary is a set of terms:
//
//	routes                       a kind
//	routes.filters               a field; the members of lists and maps share its term
//	routes.protocols=            a field that takes only the listed values
//	routes.protocols=ws          one of those values
//	plugins:acl                  a subschema
//	plugins:acl.config.allow     its field
//	plugins.condition(claims)    a value that reads access_token.claims
package vocabulary

import (
	"bytes"
	"compress/gzip"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Set is a set of terms.
type Set map[string]bool

// Of returns the terms of the streamed kinds and of the named plugins.
func Of(kinds *entity.Kinds, plugins []string) Set {
	set := Set{groupName + extended: true, pluginCondition + extended: true}
	subschemas := map[string][]string{"plugins": plugins, "vaults": entity.VaultNames()}
	for _, def := range kinds.All() {
		if def.Hidden {
			continue
		}
		set.addRecord(def.Kind(), def.Schema.Fields)
		for _, name := range subschemas[def.Kind()] {
			if sub, found := def.Schema.Subschema(name); found {
				set.addRecord(def.Kind()+":"+name, []schema.Field{*sub.Field("config")})
			}
		}
	}
	return set
}

// OfNode returns what a data plane reports. It names the bundled plugins that are disabled too, so that the control
// plane can tell them from plugins that a later version added.
func OfNode(kinds *entity.Kinds, enabled, bundled []string) Set {
	set := Of(kinds, enabled)
	for _, name := range bundled {
		set["plugins:"+name] = true
	}
	return set
}

func (s Set) addRecord(term string, fields []schema.Field) {
	s[term] = true
	for i := range fields {
		s.addField(term+"."+fields[i].Name, &fields[i])
	}
}

func (s Set) addField(term string, f *schema.Field) {
	if f == nil || f.Transient || f.Hidden || f.Unsupported {
		return
	}
	if hasExtended(term, f) {
		s[term+extended] = true
	}
	if mayReadClaims(term, f) {
		s[term+withClaims] = true
	}

	s.addRecord(term, f.Fields)
	s.addField(term, f.Elements)
	s.addField(term, f.Values)
	for _, value := range slices.Concat(f.OneOf, f.OneOfExtra) {
		if !slices.Contains(f.UnsupportedValues, value) {
			s[term+"="] = true
			s[fmt.Sprint(term, "=", value)] = true
		}
	}
}

// Encode returns the sorted terms, one per line, compressed with gzip.
func (s Set) Encode() []byte {
	var out bytes.Buffer
	w := gzip.NewWriter(&out)
	_, _ = io.WriteString(w, strings.Join(slices.Sorted(maps.Keys(s)), "\n")) // a buffer never fails
	_ = w.Close()
	return out.Bytes()
}

// maxSize bounds a decompressed vocabulary, in bytes.
const maxSize = 4 << 20

// Decode reverses Encode.
func Decode(data []byte) (Set, error) {
	r, err := gzip.NewReader(bytes.NewReader(data))
	if err != nil {
		return nil, fmt.Errorf("decode vocabulary: %w", err)
	}
	text, err := io.ReadAll(io.LimitReader(r, maxSize+1))
	if err != nil {
		return nil, fmt.Errorf("decode vocabulary: %w", err)
	}
	if len(text) > maxSize {
		return nil, fmt.Errorf("decode vocabulary: larger than %d bytes", maxSize)
	}
	set := Set{}
	for term := range strings.SplitSeq(string(text), "\n") {
		set[term] = true
	}
	return set, nil
}
