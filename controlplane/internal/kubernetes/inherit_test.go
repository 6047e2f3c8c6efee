package kubernetes

import (
	"encoding/json"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/hashicorp/go-hclog"
	"k8s.io/apimachinery/pkg/types"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/lastvalid"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/testkit/tlstest"
)

var takeoverSeeds = flag.Uint64("takeover-seeds", 17, "sequences of edits in TestATakeoverChangesNoEntity")

// succession is a cluster with one stateless leader after another.
type succession struct {
	t       *testing.T
	objects map[graph.Ref]*item
	edits   int
	leader  *Controller
}

// versionsOfObjects lists valid and broken versions of each object. The first is valid.
func versionsOfObjects(t *testing.T) [][]string {
	one := tlstest.Issue(t, tlstest.Options{Hosts: []string{"a.test"}})
	two := tlstest.Issue(t, tlstest.Options{Hosts: []string{"a.test"}})

	each := func(format string, values ...string) (manifests []string) {
		for _, value := range values {
			manifests = append(manifests, fmt.Sprintf(format, value))
		}
		return manifests
	}
	pair := func(cert, key string) string { return fmt.Sprintf("tls.crt: %q, tls.key: %q", cert, key) }
	global := func(name string, values ...string) []string {
		return each(`{kind: KongClusterPlugin, metadata: {name: `+name+`, labels: {global: "true"}, annotations: {kubernetes.io/ingress.class: sluice}}, %s}`,
			values...)
	}
	consumer := func(name string, values ...string) []string {
		return each(`{kind: KongConsumer, metadata: {name: `+name+`, annotations: {kubernetes.io/ingress.class: sluice}}, %s}`, values...)
	}

	ca := tlstest.Issue(t, tlstest.Options{CA: true})
	const caID = "cce8c384-721f-4f58-85dd-50834e3e733a"
	const allow = "plugin: ip-restriction, config: {allow: [10.0.0.0/%d]}"
	const nginx = "nginx/proxy-body-size: 2m"

	return [][]string{
		global("allow", fmt.Sprintf(allow, 8), fmt.Sprintf(allow, 16), fmt.Sprintf(allow, 33), "plugin: ip-restrictoin"),
		global("cors", "plugin: cors", "plugin: cors, config: {max_age: x}", "plugin: crs", "plugin: crs, config: {max_age: 1}"),
		global("auth", "plugin: key-auth, configFrom: {secretKeyRef: {namespace: default, name: config, key: c}}"),
		each(`{kind: Secret, metadata: {name: config}, stringData: {c: '%s'}}`, `{"key_names": ["a"]}`, `{"key_names": ["b"]}`, `{"unknown": 1}`),
		each(`{kind: KongVault, metadata: {name: v, annotations: {kubernetes.io/ingress.class: sluice}}, spec: {backend: env, prefix: mine, config: {%s}}}`,
			"prefix: A", "prefix: B", "unknown: 1"),
		each(`{kind: Secret, metadata: {name: tls}, stringData: {%s}}`,
			pair(one.PEM, one.KeyPEM), pair(two.PEM, two.KeyPEM), pair(two.PEM, one.KeyPEM), pair("", "")),
		each(`{kind: ConfigMap, metadata: {name: nginx}, data: {%s}}`, "proxy-set-headers: default/headers", "block-cidrs: 10.1.0.0/16",
			"whitelist-source-range: 10.0.0.0/33", "block-cidrs: '10.2.0.0/16,10.0.0.0/33'", "location-snippet: 'unknown on;'"),
		each(`{kind: ConfigMap, metadata: {name: headers}, data: {%s}}`, "X-A: a", "X-A: b"),
		{scenarioIngress("a", "a.test", nginx, "tls: [{hosts: [a.test], secretName: tls}]"), scenarioIngress("a", "c.test", nginx, "")},
		{scenarioIngress("b", "b.test", "", ""), scenarioIngress("b", "d.test", "", ""), scenarioIngress("b", "b.test", "konghq.com/plugins: local", "")},
		each(`{kind: KongPlugin, metadata: {name: local}, plugin: basic-auth, config: {%s}}`, "realm: a", "realm: b", "unknown: 1"),
		{scenarioService},
		consumer("first", "username: one", "username: two", "username: one, credentials: [key]"),
		consumer("second", "username: two, credentials: [key]", "username: one", "username: two"),
		each(`{kind: Secret, metadata: {name: key, labels: {konghq.com/credential: key-auth}}, stringData: {key: %s}}`, "k1", "k2"),
		global("mtls", "plugin: mtls-auth, config: {ca_certificates: ["+caID+"]}", "plugin: mtls-auth, config: {unknown: 1}",
			"plugin: mtls-auth, config: {unknown: 1, ca_certificates: ["+caID+"]}"),
		each(`{kind: Secret, metadata: {name: ca, namespace: trusted, labels: {konghq.com/ca-cert: "true"}, annotations: {kubernetes.io/ingress.class: sluice}},
 stringData: {id: `+caID+`, cert: %q}}`, ca.PEM, "nonsense"),
	}
}

// newSuccession starts a leader with the first version of each object.
func newSuccession(t *testing.T, versions [][]string) *succession {
	s := &succession{t: t, objects: map[graph.Ref]*item{}}
	for _, list := range versions {
		s.edit(list[0], false)
	}
	s.leader = s.start(nil)
	return s
}

// edit applies or deletes an object, with versions as the API server gives them.
func (s *succession) edit(manifest string, deletes bool) {
	o := graphtest.Parse(s.t, manifest)[0]
	s.edits++
	version := strconv.Itoa(s.edits)
	o.Object.SetResourceVersion(version)
	o.Object.SetUID(types.UID(version))
	if before := s.objects[o.Ref]; before != nil {
		o.Object.SetUID(before.object.GetUID())
		o.Object.SetGeneration(before.object.GetGeneration() + 1)
	}
	s.objects[o.Ref] = &item{object: o.Object, name: o.Ref.Name, version: version}
	if deletes {
		delete(s.objects, o.Ref)
	}
	if s.leader != nil {
		s.leader.cache.set(o.Ref, s.objects[o.Ref])
	}
}

// start returns a leader that has stood by, inherited from a Secret's data, and written.
func (s *succession) start(data []byte) *Controller {
	s.t.Helper()
	validator, st := graphtest.NewValidatorAndStore(s.t)
	c := &Controller{config: graphtest.Config, cache: newObjectCache(kinds.All)}
	c.o = Options{Catalog: validator.Catalog, Kinds: validator.Kinds, Store: st, Logger: hclog.NewNullLogger()}
	c.config.NginxConfigMap = graph.Name{Namespace: "default", Name: "nginx"}
	c.addGraph()
	for ref, i := range s.objects {
		c.cache.set(ref, i)
	}
	s.must(st.ViewCached(c.loadConfigMaps))
	c.feeder.feedAll()
	c.writer.translate()
	clear(c.writer.dirty)
	records, err := lastvalid.Decode(data)
	s.must(err)
	c.inherit(s.t.Context(), records)
	s.settle(c)
	return c
}

// settle writes until the waits that have a time limit are over.
func (s *succession) settle(c *Controller) {
	s.t.Helper()
	for pending := true; pending; pending = c.writer.expireWaits(time.Now().Add(pluginGrace)) {
		c.feeder.feedAll()
		s.must(c.keepConfigMaps(s.t.Context()))
		_, err := c.writer.write(s.t.Context())
		s.must(err)
	}
}

func (s *succession) secret() []byte {
	data, _ := lastvalid.Encode(s.leader.lastValidRecords())
	return data
}

// entities returns all that a leader has stored, without timestamps.
func (s *succession) entities(c *Controller) map[string]string {
	s.t.Helper()
	all := map[string]string{}
	s.must(c.o.Store.View(s.t.Context(), func(tx store.Tx) error {
		refs, err := c.o.Catalog.ListManaged(tx)
		for _, ref := range refs {
			body, err := tx.Get(ref.Kind, ref.ID)
			s.must(err)
			fields, err := schema.DecodeObject(body)
			s.must(err)
			delete(fields, "created_at")
			delete(fields, "updated_at")
			text, err := json.Marshal(fields)
			s.must(err)
			all[ref.Kind+" "+ref.ID] = string(text)
		}
		return err
	}))
	return all
}

func (s *succession) must(err error) {
	s.t.Helper()
	if err != nil {
		s.t.Fatal(err)
	}
}

func TestATakeoverChangesNoEntity(t *testing.T) {
	versions := versionsOfObjects(t)
	inherited := map[string]bool{}
	for seed := range *takeoverSeeds {
		t.Run(fmt.Sprint("seed ", seed), func(t *testing.T) {
			random := rand.New(rand.NewPCG(seed, 0))
			s := newSuccession(t, versions)
			if data := s.secret(); data != nil {
				t.Fatalf("without a broken object, the Secret has %s", data)
			}

			for range 20 {
				// Most edits go to three neighbors, so that they build on each other.
				list := versions[(int(seed)+random.IntN(3))%len(versions)]
				if random.IntN(3) == 0 {
					list = versions[random.IntN(len(versions))]
				}
				manifest := list[random.IntN(len(list))]
				deletes := random.IntN(5) == 0

				t.Logf("deletes=%t %.220s", deletes, manifest)
				s.edit(manifest, deletes)
				s.settle(s.leader)
				for _, r := range s.leader.lastValidRecords() {
					inherited[fmt.Sprint(strings.Fields(r.Name)[0], " ", r.Waits)] = true
				}

				next := s.start(s.secret())
				if diff := cmp.Diff(s.entities(s.leader), s.entities(next)); diff != "" {
					t.Fatalf("entities (-old leader +new leader):\n%s", diff)
				}
				if random.IntN(2) == 0 {
					s.leader = next
				}
			}
		})
	}

	want := []string{"certificate false", "global-plugin false", "global-plugin true", keptKey + " false", "vault false"}
	if got := slices.Sorted(maps.Keys(inherited)); !slices.Equal(got, want) {
		t.Errorf("the seeds cover the records %q, want %q", got, want)
	}
}

// A Secret may be older than the last leader, which may have served a newer valid version.
func TestAnOutdatedRecordBringsNothingBack(t *testing.T) {
	versions := versionsOfObjects(t)
	var cases int
	for _, list := range versions {
		for _, broken := range list[1:] {
			s := newSuccession(t, versions)
			s.edit(broken, false)
			s.settle(s.leader)
			outdated := s.secret()
			if outdated == nil {
				continue
			}

			cases++
			check := func(after string) {
				t.Helper()
				if diff := cmp.Diff(s.entities(s.start(nil)), s.entities(s.start(outdated))); diff != "" {
					t.Errorf("%.200s was %s (-first start +with the outdated Secret):\n%s", broken, after, diff)
				}
			}

			s.edit(list[0], false)
			check("repaired")
			s.edit(broken, false)
			check("repaired and broken again")
			s.edit(broken, true)
			check("deleted")
			s.edit(broken, false)
			check("deleted and created again")
		}
	}

	if cases < 10 {
		t.Errorf("got %d broken versions with a record, want at least 10", cases)
	}
}

func TestAnInvalidInheritedEntityIsTreatedAsAtAFirstStart(t *testing.T) {
	versions := versionsOfObjects(t)
	s := newSuccession(t, versions)
	s.edit(versions[0][2], false)
	s.settle(s.leader)
	damaged := strings.Replace(string(s.secret()), "10.0.0.0/8", "nonsense", 1)
	if diff := cmp.Diff(s.entities(s.start(nil)), s.entities(s.start([]byte(damaged)))); diff != "" {
		t.Errorf("entities (-first start +with the damaged Secret):\n%s", diff)
	}
}

func TestARouteThatChangedWithoutALeaderWaitsForAGlobalPlugin(t *testing.T) {
	versions := versionsOfObjects(t)
	s := newSuccession(t, versions)
	s.edit(globalPlugin("plugin: misspelled"), false)
	s.settle(s.leader)
	data := s.secret()
	s.edit(scenarioIngress("b", "changed.test", "", ""), false)
	s.edit(scenarioIngress("new", "new.test", "", ""), false)
	next := s.start(data)
	s.settle(s.leader)
	if diff := cmp.Diff(s.entities(s.leader), s.entities(next)); diff != "" {
		t.Errorf("entities (-old leader +new leader):\n%s", diff)
	}
}

// The first leader stands for a release that accepted the mistake, and left no record.
func TestATakeoverNeitherRefusesNorAdmitsAMistake(t *testing.T) {
	const office = "plugin: ip-restriction, config: {allow: [10.0.0.0/8]}"
	for name, plugin := range map[string]string{
		"openid-connect": "config: {issuer: 'https://id.test'}",
		"ip-restriction": "config: {deny: [10.0.0.1]}",
		"acl":            "config: {deny: ['a,b']}",
	} {
		t.Run(name, func(t *testing.T) {
			s := newSuccession(t, [][]string{
				{scenarioService},
				{"{kind: ConfigMap, metadata: {name: nginx}}"},
				{globalPlugin(office)},
				{fmt.Sprintf("{kind: KongPlugin, metadata: {name: local}, plugin: %s, %s}", name, plugin)},
				{scenarioIngress("old", "old.test", "konghq.com/plugins: local", "")},
			})
			if len(s.leader.writer.blocked) > 0 {
				t.Fatalf("the new leader refuses %v, which was served", s.leader.writer.blocked)
			}

			s.edit(scenarioIngress("new", "new.test", "konghq.com/plugins: local", ""), false)
			s.settle(s.leader)
			for range 2 {
				refused := slices.Collect(maps.Keys(s.leader.writer.blocked))
				if len(refused) != 1 || !strings.HasSuffix(refused[0], "new") {
					t.Fatalf("the leader refuses %q, want only the new Ingress", refused)
				}

				next := s.start(s.secret())
				if diff := cmp.Diff(s.entities(s.leader), s.entities(next)); diff != "" {
					t.Fatalf("entities (-old leader +new leader):\n%s", diff)
				}
				s.leader = next
			}
		})
	}
}
