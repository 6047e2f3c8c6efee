package nginx

import (
	"maps"
	"slices"
	"strings"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
)

// KeptRef refers to the one object of kinds.KeptConfigMaps.
var KeptRef = graph.Ref{Kind: kinds.KeptConfigMaps.Kind, Name: graph.Name{Name: "ingress-nginx"}}

// RecordValid returns a translator that passes on the ConfigMaps that are in force, or the kept ones if none
// is. Its caller stores them, and puts them under KeptRef.
func RecordValid(record func(kinds.ConfigMapData)) *graph.Translator {
	return graph.NewTranslator("ingress-nginx-valid", kinds.KeptConfigMaps, func(v *graph.View, kept *kinds.ConfigMaps) {
		if g := loadGlobals(v); g.err == nil {
			record(g.sources)
		} else {
			record(kept.Data)
		}
	})
}

// ConfigMapCheck reads the controller's ConfigMap even if no Ingress needs it.
var ConfigMapCheck = graph.NewTranslator("check-ingress-nginx", kinds.ConfigMap, func(v *graph.View, m *corev1.ConfigMap) {
	if graph.NameOf(m) == v.Config().NginxConfigMap {
		warnRemovedDefinitions(v, loadGlobals(v))
	}
})

func warnRemovedDefinitions(v *graph.View, g globals) {
	name := v.Config().NginxConfigMap
	kept, _ := keptData(v, name)
	for definition, d := range readGlobals(v.Trial(), kept).snippets.definitions {
		if _, stays := g.snippets.definitions[definition]; !stays {
			v.Warn(configMapRef(name), "RemovedDefinition", "key http-snippet loses the %s %s: Ingresses that use it will respond with 500", d.Name, definition)
		}
	}
}

// RefusesAll reports whether the settings name a ConfigMap of which there is no valid version.
func RefusesAll(v *graph.View) bool { return loadGlobals(v).err != nil }

func keptConfigMaps(v *graph.View) kinds.ConfigMapData {
	if kept := kinds.KeptConfigMaps.Get(v, "", KeptRef.Name.Name); kept != nil {
		return kept.Data
	}
	return nil
}

func keptData(v *graph.View, name graph.Name) (data map[string]string, found bool) {
	data, found = keptConfigMaps(v)[name.String()]
	return data, found
}

// currentOrKept returns the data of a ConfigMap, or its last valid data if it was deleted.
func currentOrKept(v *graph.View, name graph.Name) (data map[string]string, found bool) {
	if m := kinds.ConfigMap.Get(v, name.Namespace, name.Name); m != nil {
		return m.Data, true
	}
	data, found = keptData(v, name)
	if found {
		class := graph.Ref{Kind: kinds.IngressClass.Kind, Name: graph.Name{Name: v.Config().IngressClass}}
		for _, ref := range []graph.Ref{configMapRef(v.Config().NginxConfigMap), class} { // either may be gone too
			cause := kinds.ConfigMap.Blamef(name, "ConfigMap %s does not exist, so its last valid version stays in force", name)
			v.Warn(ref, "ConfigMapNotFound", "%v", cause)
		}
	}
	return data, found
}

// headerData returns the headers in the ConfigMap that a key names.
func (r *reader) headerData(key string) map[string]string {
	namespace, object, _ := strings.Cut(r.text(key), "/")
	name := graph.Name{Namespace: namespace, Name: object}
	data, found := currentOrKept(r.v, name)
	switch {
	case found:
		r.globals.sources[name.String()] = data
	case key == "add-headers":
		r.ignoreFor(key, kinds.ConfigMap.Blamef(name, "ConfigMap %s does not exist", r.text(key)))
	default: // it may replace headers that backends trust
		r.refuseFor(key, kinds.ConfigMap.Blamef(name, "ConfigMap %s does not exist", r.text(key)))
	}
	return data
}

// validGlobals reads the controller's ConfigMap or, if that is invalid, its last valid version.
func validGlobals(v *graph.View, name graph.Name) globals {
	data, found := currentOrKept(v, name)
	if !found {
		return globals{err: kinds.ConfigMap.Blamef(name, "kubernetes_nginx_configmap: ConfigMap %s does not exist", name)}
	}

	ref := configMapRef(name)
	err := readGlobals(v.Trial(), data).err
	if kept, found := keptData(v, name); err != nil && found && isValid(v, kept) {
		kept = withNewDenials(v, kept, data)
		for _, cause := range graph.Causes(err) {
			v.Warn(ref, "InvalidConfigMap", "the last valid version stays in force, and changes to %s wait: %v", changedKeys(kept, data), cause)
		}
		data = kept
	}

	g := readGlobals(v, data)
	for _, cause := range graph.Causes(g.err) {
		v.Warn(ref, "NotServed", "all Ingresses refuse requests: %v", cause)
	}

	if g.err != nil {
		return globals{err: g.err}
	}
	return g
}

func isValid(v *graph.View, data map[string]string) bool {
	return readGlobals(v.Trial(), data).err == nil
}

func changedKeys(before, after map[string]string) string {
	keys := slices.AppendSeq(slices.Collect(maps.Keys(before)), maps.Keys(after))
	keys = slices.DeleteFunc(keys, func(key string) bool { return before[key] == after[key] })
	slices.Sort(keys)
	return strings.Join(slices.Compact(keys), ", ")
}

// withNewDenials returns the valid data plus the restrictions that an invalid edit adds. It removes no
// restriction, because the invalid part of the edit may have been meant to replace that restriction.
func withNewDenials(v *graph.View, valid, edit map[string]string) map[string]string {
	try := func(changes map[string]string) {
		next := map[string]string{}
		maps.Copy(next, valid)
		maps.Copy(next, changes)
		if !maps.Equal(next, valid) && isValid(v, next) {
			valid = next
		}
	}

	auth := map[string]string{}
	for _, key := range slices.Sorted(maps.Keys(edit)) {
		switch value := edit[key]; key {
		case "block-cidrs", "block-user-agents", "block-referers", "denylist-source-range":
			if added := validItems(v, key, newItems(valid[key], value)); len(added) > 0 {
				try(map[string]string{key: strings.Join(append(kong.Split(valid[key]), added...), ",")})
			}
		case "whitelist-source-range", "allowlist-source-range":
			isFirst := valid["whitelist-source-range"]+valid["allowlist-source-range"] == ""
			narrows := len(kong.Split(value)) > 0 && len(newItems(valid[key], value)) == 0
			if isFirst || narrows {
				try(map[string]string{key: value})
			}
		case "http-snippet", "server-snippet", "location-snippet":
			if addsDenial(valid, key, value) {
				try(map[string]string{key: value})
			}
		default:
			if strings.HasPrefix(key, "global-auth-") && valid["global-auth-url"] == "" {
				auth[key] = value
			}
		}
	}

	try(auth)
	return valid
}

// addsDenial reports whether a new text for a snippet only appends to it, and turns requests away.
func addsDenial(valid map[string]string, key, text string) bool {
	for _, other := range []string{"http-snippet", "server-snippet"} {
		if other != key && strings.Contains(valid[other], "deny") {
			return false // the access rules of an inner block would replace these
		}
	}
	added, appends := strings.CutPrefix(text, valid[key])
	s, err := parseSnippet(added, false)
	return appends && err == nil && hasDirective(s.directives, "deny", "return")
}

// newItems returns the items of a comma-separated list that an earlier one lacks.
func newItems(before, after string) []string {
	known := slices.Sorted(slices.Values(kong.Split(before)))
	return slices.DeleteFunc(kong.Split(after), func(item string) bool {
		_, found := slices.BinarySearch(known, item)
		return found
	})
}

// validItems finds the valid items of a key's list by bisection.
func validItems(v *graph.View, key string, items []string) []string {
	if len(items) == 0 || isValid(v, map[string]string{key: strings.Join(items, ",")}) {
		return items
	}
	if len(items) == 1 {
		return nil
	}
	half := len(items) / 2
	return slices.Concat(validItems(v, key, items[:half]), validItems(v, key, items[half:]))
}
