package kong_test

import (
	"cmp"
	"errors"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// translators turns each Ingress into one route, with its annotations and plugins.
var translators = append(slices.Clone(kong.Translators), graph.NewTranslator("route", kinds.Ingress, func(v *graph.View, o *networkingv1.Ingress) {
	ref, fields := kinds.Ingress.Ref(o), schema.Object{"hosts": []any{"a.test"}}
	kong.WarnUnread(v, ref, o.Annotations)
	plugins, err := kong.Plugins(v, ref, o.Annotations)
	err = cmp.Or(err, kong.ApplyRouteAnnotations(o.Annotations, fields))
	id := v.Add("", graph.Entity{Kind: "routes", Fields: fields})
	if err != nil {
		v.Warn(ref, "Invalid", "%v", err)
		kong.Deny(v, "", id, http.StatusInternalServerError)
		return
	}
	plugins.Attach(v, "", "route", id)
}))

func TestGolden(t *testing.T) { graphtest.Golden(t, translators) }

func TestMessagesDoNotQuoteSecrets(t *testing.T) {
	for _, name := range []string{"config.yaml", "consumers.yaml"} {
		manifests, err := os.ReadFile(filepath.Join("testdata", name))
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(graphtest.Translate(t, translators, string(manifests)).Text) {
			if strings.Contains(line, "hunter2") && !strings.Contains(line, "sensitive=") {
				t.Errorf("%s: %s", name, line)
			}
		}
	}
}

// TestRevocation checks that a credential goes with its Secret, even while the catalog rejects another
// credential of the same consumer.
func TestRevocation(t *testing.T) {
	g := graph.New(graph.Options{Config: graphtest.Config, Translators: translators, Validate: graphtest.NewValidator(t).Validate})
	objects := graphtest.Parse(t, `
{kind: Secret, metadata: {name: a, labels: {konghq.com/credential: key-auth}}, stringData: {key: a}}
---
{kind: Secret, metadata: {name: b, labels: {konghq.com/credential: key-auth}}, stringData: {key: b}}
---
{kind: Secret, metadata: {name: c, labels: {konghq.com/credential: key-auth}}, stringData: {key: c}}
---
{kind: KongConsumer, metadata: {name: alice, annotations: {kubernetes.io/ingress.class: sluice}}, username: alice, credentials: [a, b, c]}`)
	for _, o := range objects {
		g.Set(o.Ref, o.Object)
	}

	units, byKey := map[string]*graph.Unit{}, map[string]*graph.Unit{}
	expectKeys := func(want ...string) {
		t.Helper()
		for _, u := range g.Flush() {
			units[u.Name] = u
		}

		var got []string
		for _, u := range units {
			for _, e := range u.Output.Entities {
				if key, ok := e.Fields["key"].(string); ok {
					got, byKey[key] = append(got, key), u
				}
			}
		}
		if slices.Sort(got); !slices.Equal(got, want) {
			t.Fatalf("got keys %q, want %q", got, want)
		}
	}

	expectKeys("a", "b", "c")
	g.Reject(byKey["b"], errors.New("the key is taken"))
	expectKeys("a", "c")
	g.Set(objects[0].Ref, nil)
	expectKeys("c")

	emptied := objects[2].Object.(*corev1.Secret).DeepCopy()
	emptied.Data = nil
	g.Set(objects[2].Ref, emptied)
	expectKeys()
	g.Set(objects[2].Ref, objects[2].Object)
	expectKeys("c")
	g.Set(objects[3].Ref, nil)
	expectKeys()
}

func TestBareBooleanSaysToQuote(t *testing.T) {
	got := graphtest.Translate(t, translators, `
{kind: KongPlugin, metadata: {name: countries}, plugin: geo-restriction, config: {allow: [NO, SE]}}
---
{kind: Ingress, metadata: {name: shop, annotations: {konghq.com/plugins: countries}}}`).Text

	if want := "config.allow.1: put it in quotes"; !strings.Contains(got, want) {
		t.Errorf("got %s, want %q", got, want)
	}
}
