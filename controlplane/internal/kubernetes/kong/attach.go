package kong

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// subject is a consumer or consumer group that names a plugin. The zero value stands for all clients.
type subject struct{ field, id string }

// A plugin that is named both by subjects and by routes or services runs only for their combinations.
// The route or service adds those entities. Both facts are keyed by the namespace in which the name is
// looked up, so that a tenant's consumer cannot narrow a KongClusterPlugin for other namespaces.
var (
	subjects      graph.Fact[graph.Name, subject]
	namedByRoutes graph.Fact[graph.Name, struct{}]

	// isNamedByRoutes keeps subjects from rerunning for every route that names their plugin.
	isNamedByRoutes = graph.NewFunc("plugin-on-routes", nil, func(v *graph.View, name graph.Name) bool {
		return len(namedByRoutes.Values(v, name)) > 0
	})
)

// PluginSet holds valid plugins that are ready to attach. The zero value is empty.
type PluginSet struct{ instances []instance }

// instance is a plugin and the clients that it runs for.
type instance struct {
	plugin
	subject subject
}

// Plugins resolves the plugins that a route or Service names, in its annotations or in more. A name is that of a KongPlugin in the
// object's namespace, else of a KongClusterPlugin; "namespace:name" needs a ReferenceGrant. After an
// error, the object must refuse all requests.
func Plugins(v *graph.View, from graph.Ref, annotations map[string]string, more ...string) (PluginSet, error) {
	return collectPlugins(v, from, annotations, more, func(key graph.Name) []subject {
		namedByRoutes.Publish(v, key, struct{}{})
		list := slices.SortedFunc(maps.Keys(subjects.Values(v, key)), func(a, b subject) int { return cmp.Compare(a.id, b.id) })
		if len(list) == 0 {
			return []subject{{}}
		}
		return list
	})
}

// subjectPlugins resolves the plugins of a consumer or group. The result has only those that apply on
// all routes.
func subjectPlugins(v *graph.View, from graph.Ref, id string, annotations map[string]string) (PluginSet, error) {
	return collectPlugins(v, from, annotations, nil, func(key graph.Name) []subject {
		subjects.Publish(v, key, subject{scopeOf(from.Kind), id})
		if isNamedByRoutes.Call(v, key) {
			return nil
		}
		return []subject{{}}
	})
}

// collectPlugins returns an instance for each valid plugin and each subject that expand returns. It
// continues after an error, so that what expand publishes does not depend on what it reads.
func collectPlugins(
	v *graph.View, from graph.Ref, annotations map[string]string, more []string, expand func(key graph.Name) []subject,
) (set PluginSet, firstErr error) {
	type slot struct {
		plugin  string
		subject subject
	}

	firstErr = RefuseStray(strayProtection(v, from, annotations))
	taken := map[slot]graph.Ref{}
	for _, name := range append(PluginNames(annotations), more...) {
		key, p, err := findPlugin(v, from, name)
		if err != nil {
			if !p.optional {
				firstErr = cmp.Or(firstErr, awaitPlugin(v, from, name, err))
			}
			continue
		}

		for _, s := range expand(key) {
			at := slot{schema.GetString(p.entity.Fields, "name"), s}
			if other, ok := taken[at]; !ok {
				set.instances = append(set.instances, instance{p, s})
				taken[at] = p.source
			} else if other != p.source {
				firstErr = cmp.Or(firstErr, p.source.Blamef("%s and %s both configure %s for the same clients", other, p.source, at.plugin))
			}
		}
	}

	if firstErr != nil {
		return PluginSet{}, firstErr
	}
	return set, nil
}

func findPlugin(v *graph.View, from graph.Ref, text string) (key graph.Name, p plugin, err error) {
	key = pluginKeyOf(from, text)
	if !Granted(v, from, graph.Ref{Kind: kinds.KongPlugin.Kind, Name: key}) {
		return key, p, absentError{kinds.ReferenceGrant.Blamef(graph.Name{}, "no ReferenceGrant allows the reference to KongPlugin %s", key)}
	}

	name := key
	if kinds.KongPlugin.Get(v, key.Namespace, key.Name) == nil {
		name.Namespace = ""
		if shared := kinds.KongClusterPlugin.Get(v, "", key.Name); shared == nil {
			return key, p, absentError{kinds.KongPlugin.Blamef(key, "there is no KongPlugin %s or KongClusterPlugin %s", key, key.Name)}
		} else if !inClass(v, shared) {
			return key, p, kinds.KongClusterPlugin.Blamef(name,
				"KongClusterPlugin %s needs the annotation kubernetes.io/ingress.class: %s", key.Name, v.Config().IngressClass)
		}
	}

	p = loadScopedPlugin.Call(v, scopedPlugin{name, scopeOf(from.Kind)})
	if p.err != nil {
		return key, p, p.source.Blamef("%s: %w", p.source, p.err)
	}
	return key, p, nil
}

// Has reports whether the set configures a plugin, such as "cors", for all clients.
func (s PluginSet) Has(name string) bool {
	return slices.ContainsFunc(s.instances, func(i instance) bool { return i.subject == subject{} && i.entity.Fields["name"] == name })
}

// Attach adds the plugins to the entity with the given ID. field is "route" or "service", and key is
// the entity's key in the unit.
func (s PluginSet) Attach(v *graph.View, key, field, id string) {
	for _, i := range s.instances {
		e := i.entity
		e.Fields = schema.Clone(e.Fields)
		e.Fields[field] = graph.Reference(id)
		if i.subject.id != "" {
			e.Fields[i.subject.field] = graph.Reference(i.subject.id)
		}
		if name, ok := e.Fields["instance_name"]; ok { // it must be unique
			e.Fields["instance_name"] = fmt.Sprintf("%s-%.6x", name, sha256.Sum256([]byte(id+i.subject.id)))
		}
		v.Add(pluginKey(field, key, e.Fields["name"], i.subject), e)
	}
}

// pluginKey follows the uniqueness rule of plugins, so that replacing a KongPlugin updates its entity.
func pluginKey(field, key string, name any, s subject) string {
	return fmt.Sprintf("%s %s %s %s", field, key, name, s.id)
}

// Deny makes a route respond to every request with a status. Use it instead of Attach.
func Deny(v *graph.View, key, routeID string, status int) { deny(v, key, "route", routeID, status) }

// DenyService makes a service respond to every request with a status. Use it instead of Attach.
func DenyService(v *graph.View, key, serviceID string, status int) {
	deny(v, key, "service", serviceID, status)
}

// deny adds a request-termination plugin, which is global if field is empty. It runs first, because
// plugins such as proxy-cache and aws-lambda would otherwise respond before it.
func deny(v *graph.View, key, field, id string, status int) {
	fields := schema.Object{
		"name":     denyPlugin,
		"config":   schema.Object{"status_code": int64(status)},
		"ordering": schema.Object{"before": schema.Object{"access": []any{"*"}}},
	}
	if field != "" {
		fields[field] = graph.Reference(id)
	}
	v.Add(pluginKey(field, key, denyPlugin, subject{}), graph.Entity{Kind: "plugins", Fields: fields})
}

const denyPlugin = "request-termination"
