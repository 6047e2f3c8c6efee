package declarative

import (
	"encoding/hex"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/urlpath"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Before format version 3.0, a route path that matches plainPath was a literal, and any other path was
// a regular expression.
// percentEscape matches the percent-encoded characters that both could contain.
var (
	plainPath     = regexp.MustCompile(`^[a-zA-Z0-9._~/%-]*$`)
	percentEscape = regexp.MustCompile(`%[0-9a-fA-F]{2}`)
)

// upgradePath converts a path from a format version before 3.0 to the current syntax.
func upgradePath(path string) string {
	switch {
	case path == "" || path[0] == '~':
		return path
	case plainPath.MatchString(path):
		return urlpath.Normalize(path)
	}
	return "~" + percentEscape.ReplaceAllStringFunc(path, func(e string) string {
		b, _ := hex.DecodeString(e[1:]) // percentEscape matches only valid hex
		switch {
		case strings.IndexByte("!#$%&'()*+,/:;=?@[]", b[0]) >= 0:
			return strings.ToUpper(e)
		case strings.IndexByte(`.^-{}\|`, b[0]) >= 0:
			return `\` + string(b)
		}
		return string(b)
	})
}

// upgradePaths converts a route's paths to the current format version.
func (f *flattener) upgradePaths(def *entity.Def, fields schema.Object) {
	paths, ok := fields["paths"].([]any)
	if !ok || def.Kind() != "routes" || f.version == "3.0" {
		return
	}

	paths = slices.Clone(paths)
	for i, p := range paths {
		if path, ok := p.(string); ok {
			paths[i] = upgradePath(path)
		}
	}
	fields["paths"] = paths
}

// applyNamedConfig replaces a plugin's _config with that entry of _plugin_configs.
func (f *flattener) applyNamedConfig(def *entity.Def, fields schema.Object, at *pathNode) {
	name, ok := f.reader.text(fields["_config"]).(string)
	if !ok || def.Kind() != "plugins" {
		return
	}

	delete(fields, "_config")
	base, ok := f.configs[name].(schema.Object)
	if !ok {
		f.addError(append(at.path(), "_config"), "no such entry in _plugin_configs: "+name)
		return
	}
	over, _ := fields["config"].(schema.Object)
	fields["config"] = mergeObjects(base, over)
}

// mergeObjects returns a copy of base with override merged into it recursively.
func mergeObjects(base, override schema.Object) schema.Object {
	out := schema.Clone(base)
	for name, v := range override {
		a, isA := out[name].(schema.Object)
		b, isB := v.(schema.Object)
		if isA && isB {
			out[name] = mergeObjects(a, b)
		} else {
			out[name] = v
		}
	}
	return out
}
