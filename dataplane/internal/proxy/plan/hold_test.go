package plan_test

import (
	"crypto/tls"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/config"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/match/router"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/acl"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// node is a Builder with the test plugins auth, limit and log, which declare no role, and cache and guard,
// which do. A plugin config fails to build if its value is "bad".
// A config with the value "flaky" fails only while the broken field is set.
type node struct {
	*plan.Builder

	t       *testing.T
	secrets *fakeSecrets
	broken  atomic.Bool
	// snapshots makes every update a full configuration.
	snapshots bool
	revision  uint64
	entities  map[config.Key]config.Change
	ran       []string
}

func newNode(t *testing.T, snapshots bool) *node {
	n := &node{t: t, snapshots: snapshots, secrets: &fakeSecrets{values: map[string]string{}}, entities: map[config.Key]config.Change{}}
	n.restart(nil)
	return n
}

// restart replaces the builder, and applies the current configuration with suspects.
func (n *node) restart(suspects map[config.Key][]byte) {
	define := func(name string, priority int) *pdk.Plugin {
		return &pdk.Plugin{
			Name: name, Priority: priority,
			Schema: &schema.Schema{
				Name:   name,
				Fields: []schema.Field{schema.ProtocolsHTTP(), schema.PluginConfig(schema.Field{Name: "value", Type: schema.String, Referenceable: true})},
			},
			Build: func(_ pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
				var c struct{ Value string }
				if err := json.Unmarshal(raw, &c); err != nil || strings.HasPrefix(c.Value, "bad") || c.Value == "flaky" && n.broken.Load() {
					return pdk.Phases{}, errors.New("invalid value " + c.Value)
				}
				if name == "log" {
					return pdk.Phases{Log: func(*pdk.Exchange) {}}, nil
				}
				return pdk.Phases{Access: func(*pdk.Exchange) error { n.ran = append(n.ran, name+":"+c.Value); return nil }}, nil
			},
		}
	}

	cache, guard := define("cache", 100), define("guard", 200)
	cache.Role = pdk.RoleOptional
	guard.Role = pdk.RolePolicy
	registry := plugins.NewRegistry([]*pdk.Plugin{define("auth", 1250), define("limit", 910), define("log", 9), cache, guard, keyauth.Plugin, acl.Plugin})

	host, names := pluginhost.New(pluginhost.Options{}), balancer.New(balancer.Options{})
	n.t.Cleanup(func() { names.Close(); _ = host.Close() })
	n.Builder = plan.New(plan.Options{
		Bundled: plugins.Bundled().Set,
		Kinds:   entity.NewKinds(entity.Options{Plugins: registry.Schema, Extra: registry.Entities()}), Host: host, Balancer: names, Secrets: n.secrets,
		Plugin: func(name string) (*pdk.Plugin, bool) { p := registry.ByName(name); return p, p != nil },
	})

	n.send(config.Update{Full: true, Suspects: config.Suspects{Previous: suspects, Reason: "crashed"}})
}

func (n *node) send(u config.Update) {
	n.t.Helper()
	u.To = config.Position{Lineage: "l", Revision: n.revision}
	if u.Full {
		u.Changes = slices.Collect(maps.Values(n.entities))
	}
	if _, err := n.Apply(n.t.Context(), u); err != nil || n.Current().Position != u.To {
		n.t.Fatalf("revision %d is not applied: %v", n.revision, err)
	}
	for k := range n.entities {
		if !n.Current().ServesOrHoldsBack(k.Kind, k.ID) {
			n.t.Errorf("%v is neither served nor held back", k)
		}
	}
}

// write applies changes, and returns the bodies that they replaced.
func (n *node) write(changes ...config.Change) map[config.Key][]byte {
	n.t.Helper()
	previous := map[config.Key][]byte{}
	for _, c := range changes {
		k := config.Key{Kind: c.Kind, ID: c.ID}
		previous[k] = n.entities[k].Body
		if n.entities[k] = c; c.Op == config.Delete {
			delete(n.entities, k)
		}
	}
	n.revision++
	n.send(config.Update{Full: n.snapshots, Changes: changes})
	return previous
}

// rotate sets a secret; "" removes it.
func (n *node) rotate(reference, value string) {
	n.t.Helper()
	if n.secrets.values[reference] = value; value == "" {
		delete(n.secrets.values, reference)
	}
	if err := n.Refresh(n.t.Context(), map[string]bool{reference: true}); err != nil {
		n.t.Fatal(err)
	}
}

// get runs the access phases for "path" or "path consumer". It returns the status, or the service's
// host and the configs that ran.
func (n *node) get(request string) string {
	path, consumer, _ := strings.Cut(request, " ")
	r, ok := n.Current().Match(nil, &router.Request{Request: expression.Request{Method: "GET", Path: path, Header: &pdk.Header{}}}, new(router.Match))
	if !ok {
		return "404"
	}
	x := new(pdk.Exchange)
	n.ran = nil
	for _, s := range r.Chain.Steps {
		if i := s.For(n.Current(), x.Consumer, nil); i != nil && i.Phases.Access != nil {
			if _ = i.Phases.Access(x); x.Exited() {
				return fmt.Sprint(x.Response.Status)
			}
			if i.Plugin.Name == "auth" && consumer != "" {
				x.Consumer = &entity.Consumer{ID: consumer}
			}
		}
	}
	return strings.Join(append([]string{r.Service.Entity.Host}, n.ran...), " ")
}

// expect checks the responses to requests and the list of held-back entities. Each entity is given as
// "id outcome". The list ends with "unready" if the node must be unready.
func (n *node) expect(responses map[string]string, held ...string) {
	n.t.Helper()
	for request, want := range responses {
		if got := n.get(request); got != want {
			n.t.Errorf("revision %d: %s got %q, want %q", n.revision, request, got, want)
		}
	}
	h, _ := n.HeldBack()
	var got []string
	for _, e := range h.Entities {
		got = append(got, e.ID+" "+string(e.Outcome))
	}
	if slices.Sort(got); h.Unready != nil {
		got = append(got, "unready")
	}
	if diff := cmp.Diff(held, got); diff != "" {
		n.t.Errorf("revision %d: held back: %s", n.revision, diff)
	}
}

func plugin(id, name, value string, scope ...string) config.Change {
	body := object{"name": name, "config": object{"value": value}}
	for pair := range slices.Chunk(scope, 2) {
		body[pair[0]] = ref(pair[1])
	}
	return put("plugins", id, body)
}

func routeTo(id string, paths ...string) config.Change {
	return put("routes", id, object{"paths": append(paths, "/"+id), "service": ref("s")})
}

// runWithDeltasAndSnapshots runs a test twice, with updates sent as deltas and as snapshots. The node
// starts with the route /a, which has the auth plugin, and the route /b, which has none.
func runWithDeltasAndSnapshots(t *testing.T, test func(t *testing.T, n *node)) {
	for name, snapshots := range map[string]bool{"deltas": false, "snapshots": true} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, snapshots)
			n.write(put("services", "s", object{"host": "h"}), routeTo("a"), routeTo("b"), plugin("auth", "auth", "1", "route", "a"), plugin("log", "log", ""))
			test(t, n)
		})
	}
}

func TestHoldBack(t *testing.T) {
	type (
		responses = map[string]string
		writes    = []config.Change
	)
	global := plugin("x", "unknown", "")

	for name, c := range map[string]struct {
		// Each write is one revision.
		writes writes
		want   responses
		held   []string
	}{
		"changed plugin keeps its last good version": {
			writes{plugin("auth", "auth", "bad", "route", "a"), plugin("auth", "auth", "bad2", "route", "a")},
			responses{"/a": "h auth:1"},
			[]string{"auth previous"},
		},
		"repaired plugin": {
			writes{plugin("auth", "auth", "bad", "route", "a"), plugin("auth", "auth", "2", "route", "a")},
			responses{"/a": "h auth:2"},
			nil,
		},
		"held plugin is deleted": {writes{plugin("auth", "auth", "bad", "route", "a"), remove("plugins", "auth")}, responses{"/a": "h"}, nil},
		"moved plugin blocks its new route": {
			writes{plugin("auth", "auth", "bad", "route", "b")},
			responses{"/a": "h", "/b": "503"},
			[]string{"auth blocking"},
		},
		"served routes continue": {
			writes{global, put("services", "s", object{"host": "new"})},
			responses{"/a": "new auth:1", "/b": "new"},
			[]string{"x omitted"},
		},
		"new route is blocked": {
			writes{global, routeTo("c"), routeTo("c")},
			responses{"/a": "h auth:1", "/c": "503"},
			[]string{"c blocking", "x blocking"},
		},
		"deleting the plugin unblocks": {writes{global, routeTo("c"), remove("plugins", "x")}, responses{"/c": "h"}, nil},
		"widened route is blocked": {
			writes{global, routeTo("b", "/admin")},
			responses{"/admin": "503", "/a": "h auth:1"},
			[]string{"b blocking", "x blocking"},
		},
		"replaced authentication blocks": {writes{global, remove("plugins", "auth")}, responses{"/a": "503", "/b": "h"}, []string{"x blocking"}},
		"changed authentication blocks":  {writes{global, plugin("auth", "auth", "2", "route", "a")}, responses{"/a": "503"}, []string{"x blocking"}},
		"other plugins may change": {
			writes{global, plugin("l", "limit", "1"), plugin("l", "limit", "2"), remove("plugins", "log")},
			responses{"/b": "h limit:2"},
			[]string{"x omitted"},
		},
		"wider config stays in force": {
			writes{plugin("g", "auth", "g"), plugin("x", "auth", "bad", "route", "b")},
			responses{"/b": "h auth:g"},
			[]string{"x omitted"},
		},
		"overridden plugin does not apply": {
			writes{plugin("x", "auth", "bad"), routeTo("a", "/more")},
			responses{"/more": "h auth:1"},
			[]string{"x omitted"},
		},
		"consumer's plugin blocks the consumer": {
			writes{plugin("x", "unknown", "", "consumer", "eve"), routeTo("a", "/more")},
			responses{"/more eve": "503", "/more bob": "h auth:1"},
			[]string{"a blocking", "x blocking"},
		},
		"invalid condition": {
			writes{put("plugins", "x", object{"name": "auth", "condition": "=="}), routeTo("c")},
			responses{"/c": "503"},
			[]string{"c blocking", "x blocking"},
		},
		"changed route": {
			writes{routeTo("a", "~/("), plugin("auth", "auth", "2", "route", "a")},
			responses{"/a": "h auth:2"},
			[]string{"a previous"},
		},
		"new route":             {writes{routeTo("c", "~/("), routeTo("d")}, responses{"/c": "404", "/d": "h"}, []string{"c omitted"}},
		"held route is deleted": {writes{routeTo("b", "~/("), remove("routes", "b")}, responses{"/b": "404"}, nil},
		"missing service":       {writes{remove("services", "s")}, responses{"/a": "503"}, []string{"a blocking", "b blocking"}},
		"service comes back":    {writes{remove("services", "s"), put("services", "s", object{"host": "h"})}, responses{"/b": "h"}, nil},
		"missing client certificate": {
			writes{put("services", "s", object{"host": "h", "protocol": "https", "client_certificate": ref("gone")})},
			responses{"/b": "503"},
			[]string{"s blocking"},
		},
		"undecodable service": {
			writes{put("services", "s", object{"port": "x"}), routeTo("c")},
			responses{"/c": "h"},
			[]string{"s previous"},
		},
		"undecodable plugin": {
			writes{put("plugins", "x", object{"name": "auth", "route": 7}), routeTo("c")},
			responses{"/b": "h", "/c": "503"},
			[]string{"c blocking", "x blocking"},
		},
		"unknown kind": {
			writes{{Op: config.Put, Kind: "novelties", ID: "n", Body: []byte("{}"), MustUnderstand: true}, routeTo("c")},
			responses{"/b": "h", "/c": "503"},
			[]string{"c blocking", "n blocking"},
		},
		"tenant's plugin stays in its workspace": {
			writes{put("plugins", "x", object{"name": "unknown", "ws_id": "w"}), routeTo("c")},
			responses{"/c": "h"},
			[]string{"x omitted"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
				for _, w := range c.writes {
					n.write(w)
				}
				n.expect(c.want, c.held...)

				n.write(put("consumers", "unrelated", nil))
				n.expect(c.want, c.held...)

				n.restart(nil)
				for request, before := range c.want {
					if got := n.get(request); got != before && got != "503" && got != "404" {
						t.Errorf("after a restart %s got %q, before it %q", request, got, before)
					}
				}
			})
		})
	}
}

func TestStartWithoutGlobalPlugin(t *testing.T) {
	runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
		n.write(plugin("x", "unknown", ""), put("plugins", "y", object{"name": "unknown", "ws_id": "w"}))
		n.restart(nil)
		n.expect(map[string]string{"/a": "503", "/b": "503"}, "x blocking", "y omitted", "unready")
		n.write(remove("plugins", "x"))
		n.expect(map[string]string{"/a": "h auth:1"}, "y omitted")
	})
}

func TestHeldBackEntityKeepsItsRevision(t *testing.T) {
	runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
		n.write(plugin("x", "limit", "bad"))
		before, changed := n.HeldBack()
		n.write(routeTo("a"))
		if now, _ := n.HeldBack(); now != before || now.Entities[0].Revision != 2 {
			t.Errorf("after an unrelated write: %+v", now)
		}
		n.write(plugin("x", "limit", "bad2"))
		<-changed
		if now, _ := n.HeldBack(); now.Entities[0].Revision != 4 || now.Total != 1 {
			t.Errorf("after another bad version: %+v", now)
		}
	})
}

func TestPluginSecretHoldBack(t *testing.T) {
	const first, second = "{vault://env/first}", "{vault://env/second}"
	runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
		n.rotate(first, "s1")
		n.write(plugin("auth", "auth", first, "route", "a"))
		n.rotate(first, "bad-password")
		n.expect(map[string]string{"/a": "h auth:s1"}, "auth previous")
		if h, _ := n.HeldBack(); h.Entities[0].Message != "invalid value ******" {
			t.Errorf("reason %q", h.Entities[0].Message)
		}
		n.write(plugin("auth", "auth", second, "route", "a"))
		n.expect(map[string]string{"/a": "h auth:s1"}, "auth previous")
		if !n.secrets.kept[first] || !n.secrets.kept[second] {
			t.Errorf("watched secrets: %v", n.secrets.kept)
		}
		n.rotate(first, "s2") // the previous version, which is still active, picks up a new value of its secret
		n.expect(map[string]string{"/a": "h auth:s2"}, "auth previous")
		n.rotate(first, "")
		n.expect(map[string]string{"/a": "503", "/b": "h"}, "auth blocking")
		n.rotate(second, "s3")
		n.expect(map[string]string{"/a": "h auth:s3"})
	})
}

func TestRetry(t *testing.T) {
	n := newNode(t, false)
	n.broken.Store(true)
	n.write(put("services", "s", object{"host": "h"}), routeTo("a"), plugin("x", "auth", "flaky"))
	for _, broken := range []bool{true, false} {
		n.expect(map[string]string{"/a": "503"}, "x blocking", "unready")
		n.broken.Store(broken)
		if err := n.Retry(t.Context()); err != nil {
			t.Fatal(err)
		}
	}
	n.expect(map[string]string{"/a": "h auth:flaky"})
}

func TestCertificateHoldBack(t *testing.T) {
	const certRef, keyRef = "{vault://env/cert}", "{vault://env/key}"
	generate := func(name string) (cert, key string) {
		c, k, err := clustertls.Generate(name, time.Hour, time.Now())
		if err != nil {
			t.Fatal(err)
		}
		return string(c), string(k)
	}

	runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
		serves := func(want string, held ...string) {
			t.Helper()
			got := ""
			if c := n.Current().Certificate(&tls.ClientHelloInfo{ServerName: "a.test"}); c != nil {
				got = c.Leaf.Subject.CommonName
			}
			if n.expect(map[string]string{"/b": "h"}, held...); got != want {
				t.Errorf("revision %d: serves %q, want %q", n.revision, got, want)
			}
		}

		n.write(put("certificates", "c", object{"cert": certRef, "key": keyRef}), put("snis", "n", object{"name": "a.test", "certificate": ref("c")}))
		serves("", "c omitted", "n omitted")

		cert, key := generate("one")
		n.rotate(certRef, cert)
		n.rotate(keyRef, key)
		serves("one")
		n.rotate(certRef, "\ufeff"+cert)
		n.rotate(keyRef, "\ufeff"+key)
		serves("one")

		cert, key = generate("two")
		n.rotate(certRef, cert)
		serves("one", "c previous")
		n.write(put("certificates", "c", object{"cert": certRef, "key": keyRef, "tags": []string{"t"}}))
		serves("one", "c previous")

		n.restart(nil)
		serves("", "c omitted", "n omitted")
		n.rotate(keyRef, key)
		serves("two")

		n.write(
			put("certificates", "d", object{"cert": cert, "key": "{vault://env/none}"}),
			put("snis", "n", object{"name": "a.test", "certificate": ref("d")}),
		)
		serves("two", "d omitted", "n previous")
		n.write(remove("certificates", "c"))
		serves("", "d omitted", "n omitted")
	})
}

func TestCrashSuspectsAreHeldBack(t *testing.T) {
	credential := func(id, key string) config.Change {
		return put("keyauth_credentials", id, object{"key": key, "consumer": ref("bob")})
	}
	runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
		n.write(
			routeTo("c"), routeTo("d"), routeTo("e"), routeTo("gone"),
			plugin("l", "limit", "1", "route", "c"),
			credential("changed", "old"), credential("deleted", "revoked"),
		)

		changes := []config.Change{
			put("services", "s", object{"host": "new"}), remove("routes", "gone"), routeTo("added"), routeTo("d", "/wider"),
			plugin("auth", "auth", "2", "route", "a"), plugin("b-auth", "auth", "1", "route", "b"), plugin("l", "limit", "2", "route", "c"),
			credential("changed", "new"), remove("keyauth_credentials", "deleted"), credential("fresh", "fresh"),
			put("acls", "banned", object{"group": "banned", "consumer": ref("bob")}),
		}
		n.restart(n.write(changes...))

		n.expect(map[string]string{"/a": "503", "/b": "503", "/c": "503", "/d": "503", "/e": "h", "/added": "503", "/gone": "404"},
			"added blocking", "auth blocking", "b-auth blocking", "d blocking", "fresh omitted", "l blocking", "s previous")
		for key, want := range map[string]bool{"old": false, "revoked": false, "fresh": false, "new": true} {
			if got := n.Current().ByKey(keyauth.Plugin.Entities[0], "key", key) != nil; got != want {
				t.Errorf("key %s passes: %v", key, got)
			}
		}

		n.write(changes...)
		n.expect(map[string]string{"/a": "new auth:2", "/b": "new auth:1", "/c": "new limit:2", "/added": "new"})
		n.restart(n.write(put("services", "s", object{"host": "new", "enabled": false})))
		n.expect(map[string]string{"/e": "404"})
	})
}

// One update can hold several revisions, such as the rollback of a held-back plugin and a new route.
func TestNewRouteIsListedWhenItsHeldPluginChangesToo(t *testing.T) {
	runWithDeltasAndSnapshots(t, func(t *testing.T, n *node) {
		n.write(plugin("x", "limit", "bad"))
		n.write(plugin("x", "limit", "bad2"), routeTo("c"))
		n.expect(map[string]string{"/c": "503"}, "c blocking", "x blocking")
	})
}
