package declarative

import (
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

// This file names the entity that an error is in, since a path such as consumers[137].acls[1] only counts.

// pathStep matches a kind and an index in either form that Error.Lines have: "acls[1]" or "acls.1".
var pathStep = regexp.MustCompile(`^\.?(\w+)[.\[](\d+)\]?`)

// enclosing is an entity on the path of an error.
type enclosing struct{ kind, path string }

// nameOwners appends the innermost named entity to each line that names none.
func (f *flattener) nameOwners(lines []string) {
	chains := make([][]enclosing, len(lines))
	wanted := map[string]map[string]string{} // names by kind and path
	for i, line := range lines {
		chains[i] = enclosingEntities(line)
		for _, e := range chains[i] {
			if wanted[e.kind] == nil {
				wanted[e.kind] = map[string]string{}
			}
			wanted[e.kind][e.path] = ""
		}
	}
	for kind, names := range wanted {
		f.findNames(kind, names)
	}

	for i, chain := range chains {
		for _, e := range slices.Backward(chain) {
			if name := wanted[e.kind][e.path]; name != "" {
				lines[i] += fmt.Sprintf(" (in %s %.100q)", strings.TrimSuffix(e.kind, "s"), name)
				break
			}
		}
	}
}

// enclosingEntities returns the entities on the path that starts a line, outermost first. It returns nil if the line
// names its entity. A plugin's name does not count, because many plugins have it.
func enclosingEntities(line string) (chain []enclosing) {
	path := ""
	kind := ""
	for step := pathStep.FindStringSubmatch(line); step != nil; step = pathStep.FindStringSubmatch(line) {
		kind = step[1]
		path = joinPath(path, kind+"["+step[2]+"]")
		line = line[len(step[0]):]
		if kind != "plugins" {
			chain = append(chain, enclosing{kind, path})
		}
	}

	if strings.HasPrefix(line, ` "`) && kind != "plugins" {
		return nil
	}
	return chain
}

// findNames sets the name for each path in names that leads to an entity of a kind.
func (f *flattener) findNames(kind string, names map[string]string) {
	records := f.records[kind]
	if records == nil {
		return
	}

	_ = records.Each(func(b []byte) error { // an in-memory spool cannot be corrupt
		e := decodeRecord(b)
		path := e.path.String()
		if _, isWanted := names[path]; isWanted {
			fields, _ := schema.DecodeObject(e.body) // the flattener has encoded it
			shown, _ := mask.Entity(f.s.names[kind].Schema, fields)
			names[path] = nameOf(shown)
		}
		return nil
	})
}

// nameOf returns the name of an entity whose secrets are masked, or "".
func nameOf(shown schema.Object) string {
	for _, field := range []string{"name", "username", "custom_id", "target"} {
		if name := schema.GetString(shown, field); name != "" {
			return name
		}
	}
	return ""
}
