package e2e

import (
	"cmp"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"uuid"

	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

// syncGenerator makes declarative files and Admin API writes from so few names that they often meet.
type syncGenerator struct {
	*rand.Rand

	// team starts most names, and is the tag of a team's file.
	team string
}

func (g *syncGenerator) oneIn(n int) bool { return g.IntN(n) == 0 }

func (g *syncGenerator) oneOf(values ...string) string { return values[g.IntN(len(values))] }

func (g *syncGenerator) id() string {
	return uuids.V5(uuid.Nil(), fmt.Append(nil, g.Uint64())).String()
}

// name returns one of the names that entities gives to a kind.
func (g *syncGenerator) name(kind string) string { return fmt.Sprint(g.team, "-", kind, g.IntN(3)) }

// entities returns up to three entities, some with tags or IDs. build gets a name that starts with prefix.
func (g *syncGenerator) entities(prefix string, build func(name string) object) []any {
	list := []any{}
	for _, i := range g.Perm(3)[g.IntN(4):] {
		e := build(fmt.Sprint(prefix, i))
		if g.oneIn(4) {
			e["tags"] = []any{g.oneOf(g.team, g.team, "shared", "shared", "red")}
		}
		if g.oneIn(12) {
			e["id"] = g.id()
		}
		list = append(list, map[string]any(e))
	}
	return list
}

// text returns a string that YAML must quote, fold or escape.
func (g *syncGenerator) text() string {
	return g.oneOf("yes", "010", "1e3", "null", "a: b #c", " é<&>\"'", "two\n\n  lines\n", "ends\n\n", strings.Repeat("long text ", 20))
}

func (g *syncGenerator) limiter() object {
	return object{"name": "rate-limiting", "config": object{"minute": 1 + g.IntN(2), "redis": object{"ssl_verify": true}}}
}

// plugins returns a random subset of the plugins for any scope and of the others.
func (g *syncGenerator) plugins(others ...object) []any {
	list := []any{}
	for _, p := range append(others, g.limiter(), object{"name": "request-termination", "config": object{"body": g.text()}}) {
		if g.oneIn(4) {
			list = append(list, map[string]any(p))
		}
	}
	return list
}

// guards returns plugins, some of which name consumers and groups.
func (g *syncGenerator) guards() []any {
	return g.plugins(
		object{"name": "key-auth", "config": object{"anonymous": g.name("consumer"), "hide_credentials": true}},
		object{"name": "acl", "config": object{g.oneOf("allow", "deny"): []any{g.name("group"), "acl0"}, "include_consumer_groups": true}},
	)
}

func (g *syncGenerator) service(name string) object {
	routes := g.entities(name+"-route", func(name string) object {
		return object{"name": name, "paths": []any{"/" + g.oneOf(name, name, g.name("path"))}, "plugins": g.guards()}
	})
	return object{"name": name, "host": g.name("upstream"), "routes": routes, "plugins": g.guards()}
}

func (g *syncGenerator) upstream(name string) object {
	return object{"name": name, "targets": g.entities("127.0.0.1:8", func(target string) object { return object{"target": target} })}
}

func (g *syncGenerator) consumer(name string, groups []any) object {
	c := object{
		g.oneOf("username", "username", "username", "custom_id"): name,

		"keyauth_credentials": g.entities(name+"-key", func(key string) object { return object{"key": key} }),
		"acls":                g.entities("acl", func(group string) object { return object{"group": group} }),
		"plugins":             g.plugins(),
	}
	switch g.IntN(8) {
	case 0:
		c["jwt_secrets"] = g.entities(name, func(key string) object { return object{"key": key, "secret": g.text()} })
	case 1:
		c["hmacauth_credentials"] = g.entities(name, func(user string) object { return object{"username": user, "secret": g.text()} })
	case 2:
		c["oauth2_credentials"] = g.entities(name, func(id string) object {
			return object{"name": "app", "client_id": id, "client_secret": "s"}
		})
	case 3:
		c["mtls_auth_credentials"] = g.entities(name, func(subject string) object { return object{"subject_name": subject} })
	}

	memberships := []any{}
	for _, group := range groups[g.IntN(len(groups)+1):] {
		memberships = append(memberships, map[string]any{"name": group.(map[string]any)["name"]})
	}
	c["groups"] = memberships
	return c
}

// file returns a file that was written without regard to the store.
func (g *syncGenerator) file(tags []string, skipConsumers bool) object {
	groups := g.entities(g.team+"-group", func(name string) object { return object{"name": name, "plugins": g.plugins()} })
	info := object{}
	file := object{
		"_format_version": "3.0",
		"_info":           info,
		"services":        g.entities(g.team+"-service", g.service),
		"upstreams":       g.entities(g.team+"-upstream", g.upstream),
	}

	if !skipConsumers || g.oneIn(3) {
		file["consumer_groups"] = groups
		file["consumers"] = g.entities(g.team+"-consumer", func(name string) object { return g.consumer(name, groups) })
	}
	if skipConsumers {
		info["skip_consumers"] = true
	}
	if tags != nil {
		info["select_tags"] = tags
	}
	if tags != nil && g.oneIn(3) {
		lookup := []any{g.oneOf("shared", "red", "blue")}
		info["default_lookup_tags"] = object{"services": lookup, "consumers": lookup, "consumer_groups": lookup}
	}
	if g.oneIn(3) {
		g.addReferences(file)
	}
	return file
}

// addReferences adds top-level entities whose parents may be in the file, in the store or nowhere.
func (g *syncGenerator) addReferences(file object) {
	service := g.oneOf(g.name("service"), "red-service0")
	switch g.IntN(5) {
	case 0:
		file["routes"] = []any{object{"paths": []any{"/unnamed"}, "service": service}}
	case 1:
		file["plugins"] = []any{object{"name": "request-termination", "service": service, "consumer": g.name("consumer")}}
	case 2:
		group := g.oneOf(g.name("group"), "red-group0")
		file["consumer_group_consumers"] = []any{object{"consumer": g.name("consumer"), "consumer_group": group}}
	case 3:
		file["keyauth_credentials"] = []any{object{"consumer": g.name("consumer"), "key": g.name("consumer") + "-key0"}}
	default:
		file["plugins"] = g.guards()
	}
}

// entityPlace is an entity in a list of a file or of its parent.
type entityPlace struct {
	parent, entity map[string]any
	list           string
	at             int
}

func entityPlaces(parent map[string]any) (places []entityPlace) {
	for _, name := range slices.Sorted(maps.Keys(parent)) {
		list, _ := parent[name].([]any)
		for i, item := range list {
			if e, ok := item.(map[string]any); ok {
				places = append(places, entityPlace{parent: parent, entity: e, list: name, at: i})
				places = append(places, entityPlaces(e)...)
			}
		}
	}
	return places
}

// edit deletes, renames, moves, tags or breaks one entity of a file.
func (g *syncGenerator) edit(file object) {
	places := entityPlaces(file)
	if g.oneIn(2) { // otherwise the many children would get nearly all edits
		places = slices.DeleteFunc(places, func(p entityPlace) bool { return p.parent["_format_version"] == nil })
	}
	if len(places) == 0 {
		return
	}
	p := places[g.IntN(len(places))]
	list := p.parent[p.list].([]any)
	places = slices.DeleteFunc(places, func(other entityPlace) bool { return other.list != p.list })
	other := places[g.IntN(len(places))]

	switch g.IntN(12) {
	case 0, 1, 2:
		p.parent[p.list] = slices.Delete(list, p.at, p.at+1)
	case 3, 4:
		g.rename(p)
	case 5:
		g.rename(p)
		delete(p.entity, "id")
	case 6: // exchange parents
		list[p.at] = other.entity
		other.parent[p.list].([]any)[other.at] = p.entity
	case 7:
		p.entity["id"], other.entity["id"] = other.entity["id"], p.entity["id"]
	case 8:
		p.entity["id"] = g.id()
	case 9:
		p.entity["tags"] = []any{g.oneOf("red", "blue", "shared")}
	case 10:
		p.parent[p.list] = append(list, maps.Clone(other.entity))
	default:
		p.entity[g.oneOf("unknown", "tags", "id", "service")] = "invalid"
	}
}

func (g *syncGenerator) rename(p entityPlace) {
	for _, field := range []string{"name", "username", "custom_id", "key", "group"} {
		name, _ := p.entity[field].(string)
		if name != "" && p.list != "plugins" {
			p.entity[field] = name[:len(name)-1] + g.oneOf("0", "1", "7", "8", "9")
			return
		}
	}
}

// write returns an Admin API call that attaches something to a file's entity, or changes one.
func (g *syncGenerator) write() (method, path string, body any) {
	consumer := "/consumers/" + g.name("consumer")
	service := "/services/" + g.name("service")
	tags := []string{g.oneOf("red", "blue", "shared")}[g.IntN(2):]
	switch g.IntN(7) {
	case 0:
		return "POST", consumer + "/key-auth", object{"id": g.id(), "key": g.id(), "tags": tags}
	case 1:
		return "POST", service + "/routes", object{"id": g.id(), "paths": []any{"/" + g.name("path")}, "tags": tags}
	case 2, 3:
		parent := g.oneOf(consumer, service, "/routes/"+g.name("service")+"-route0")
		return "POST", parent + "/plugins", object{"id": g.id(), "name": "ip-restriction", "config": object{"deny": []any{"::1"}}, "tags": tags}
	case 4:
		return "POST", "/consumers", object{"id": g.id(), "username": g.name("consumer"), "tags": tags}
	case 5:
		return "PATCH", g.oneOf(consumer, service), object{"tags": tags}
	}
	return "DELETE", consumer, nil
}

// rareKinds has the kinds that syncGenerator lacks, and secrets that the gateway generates.
const rareKinds = `_format_version: "3.0"
ca_certificates: [{cert: %[1]q}]
certificates: [{cert: %[1]q, key: %[2]q, snis: [{name: b.test}, {name: a.test}], tags: [rare]}]
listeners: [{name: first, port: 18080}]
key_sets: [{name: signing}]
keys: [{name: current, kid: one, set: signing, pem: {private_key: %[2]q}}]
vaults: [{name: env, prefix: my-env}]
services: [{name: shop, host: shop.test, tags: [rare]}, {host: unnamed.test}]
routes: [{name: split, paths: [/split], tags: [rare]}]
route_backends: [{route: split, service: shop}]
route_mirrors: [{route: split, service: shop}]
partials: [{name: cache, type: redis-ce, config: {host: redis.test}}]
plugins: [{name: rate-limiting, route: split, config: {minute: 5}, partials: [{name: cache}]}]
basicauth_credentials: [{consumer: ann, username: ann, password: secret}]
consumers: [{username: ann, keyauth_credentials: [{}], jwt_secrets: [{}], oauth2_credentials: [{name: app}]}]
consumer_groups: [{name: gold}]
consumer_group_plugins: [{consumer_group: gold, config: {limit: [5], window_size: [60]}}]
degraphql_routes: [{service: shop, uri: /me, query: "{ me { id } }"}]
`

// addRareKinds stores rareKinds, and the example of each plugin that the cluster takes on a service.
func addRareKinds(t *testing.T, c *cluster) {
	ca := tlstest.Issue(t, tlstest.Options{Name: "ca", CA: true})
	c.must("POST", "/config?merge=1", fmt.Sprintf(rareKinds, ca.PEM, ca.KeyPEM), 200, yamlContent)

	added := 0
	for _, p := range plugins.All {
		body := fmt.Sprintf(`{"name": %q, "config": %s}`, p.Name, cmp.Or(string(plugintest.Of(t, p.Name).Example), "{}"))
		if c.try("POST", "/services/shop/plugins", body).status == 201 {
			added++
		}
	}
	if added < len(plugins.All)*3/4 {
		t.Errorf("the control plane took only %d of %d plugins", added, len(plugins.All))
	}
}
