package declarative

import (
	"encoding/hex"
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins/basicauth"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/urlpath"
)

// plainPath are paths that versions before 3.0 took as they are; others were regular
// expressions. Either could have escapes that stood for the characters themselves.
var (
	plainPath = regexp.MustCompile(`^[a-zA-Z0-9._~/%-]*$`)
	escaped   = regexp.MustCompile(`%[0-9a-fA-F]{2}`)
)

// adaptPath brings a path of such a version to the form of the newest.
func adaptPath(path string) string {
	switch {
	case path == "" || path[0] == '~':
		return path
	case plainPath.MatchString(path):
		return urlpath.Normalize(path)
	}
	return "~" + escaped.ReplaceAllStringFunc(path, func(e string) string {
		b, _ := hex.DecodeString(e[1:]) // the expression has only such
		switch {
		case strings.IndexByte("!#$%&'()*+,/:;=?@[]", b[0]) >= 0:
			return strings.ToUpper(e)
		case strings.IndexByte(`.^-{}\|`, b[0]) >= 0:
			return `\` + string(b)
		}
		return string(b)
	})
}

// kongHash is the form of the hashes in Kong's dumps.
var kongHash = regexp.MustCompile(`^[0-9a-f]{40}$`)

// adapt brings an entity to the form of the newest version.
func (f *flat) adapt(def *entity.Def, own schema.Object, at *spot) {
	switch def.Kind() {
	case "routes":
		paths, ok := own["paths"].([]any)
		if !ok || f.version == "3.0" {
			return
		}
		paths = slices.Clone(paths)
		for i, p := range paths {
			if path, ok := p.(string); ok {
				paths[i] = adaptPath(path)
			}
		}
		own["paths"] = paths
	case "basicauth_credentials":
		// A dump does not say that its passwords are hashes, a document that is written by
		// hand need not say that they are none: their form tells.
		if password, ok := own["password"].(string); ok && f.untold && kongHash.MatchString(password) {
			own["password"] = basicauth.KongMark + password
		}
	case "plugins":
		name, ok := own["_config"].(string)
		if !ok {
			return
		}
		delete(own, "_config")
		base, ok := f.configs[name].(schema.Object)
		if !ok {
			f.put(append(at.place(), "_config"), "no such entry in _plugin_configs: "+name)
			return
		}
		over, _ := own["config"].(schema.Object)
		own["config"] = merge(base, over)
	}
}

// merge returns base with what over says besides.
func merge(base, over schema.Object) schema.Object {
	out := schema.Clone(base)
	for name, v := range over {
		a, isA := out[name].(schema.Object)
		b, isB := v.(schema.Object)
		if isA && isB {
			out[name] = merge(a, b)
		} else {
			out[name] = v
		}
	}
	return out
}
