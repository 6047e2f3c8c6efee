package problems

import (
	"errors"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// findTolerated reports the values that are accepted only so that Kong's configurations load.
func (c *Checker) findTolerated(s *summary, def *entity.Def, o schema.Object) {
	switch {
	case s.kind == kindPlugins && o["enabled"] == false:
		s.reportRefusal(c.checkEnabled(def, o))
	case s.kind == entity.ConsumerGroups.Kind():
		group := entity.ConsumerGroup{Name: text(o, "name")}
		if group.NameInHeader() != group.Name {
			s.report(oddName, "name %q has a comma or a space at one end; it matches only as written, and X-Consumer-Groups has %s",
				group.Name, group.NameInHeader())
		}
	}
}

// checkEnabled returns the error of a write that enables a plugin.
func (c *Checker) checkEnabled(def *entity.Def, o schema.Object) error {
	enabled, err := def.Schema.Process(schema.Object{"enabled": true}, schema.Update, o)
	if err != nil || c.o.CheckPlugin == nil {
		return err
	}
	return c.o.CheckPlugin(c.o.Plugins, enabled)
}

// reportRefusal names the fields that err blames. It omits the reasons, which can quote a secret.
func (s *summary) reportRefusal(err error) {
	if err == nil {
		return
	}
	var paths []string
	if v, ok := errors.AsType[*schema.Violation](err); ok {
		paths = blamedPaths(v.Fields, "")
	}
	if len(paths) == 0 {
		paths = []string{"config"}
	}
	s.report(cannotEnable, "it cannot be enabled, because Sluice cannot use the value of %s", strings.Join(paths, ", "))
}

// blamedPaths returns the dotted paths that have a message in a violation.
func blamedPaths(messages any, path string) (paths []string) {
	switch v := messages.(type) {
	case string:
		return []string{path}
	case []any:
		for i, element := range v {
			paths = append(paths, blamedPaths(element, memberPath(path, strconv.Itoa(i+1)))...)
		}
	case schema.Object:
		for _, name := range slices.Sorted(maps.Keys(v)) {
			if name != "@entity" {
				paths = append(paths, blamedPaths(v[name], memberPath(path, name))...)
			}
		}
	}
	return paths
}

func memberPath(path, name string) string { return strings.TrimPrefix(path+"."+name, ".") }
