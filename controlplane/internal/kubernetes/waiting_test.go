package kubernetes

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func shopIngress(annotations string, paths ...string) string {
	var rules []string
	for _, path := range paths {
		rules = append(rules, "{path: "+path+", pathType: Exact, backend: {service: {name: web, port: {number: 80}}}}")
	}
	return fmt.Sprintf(`{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: shop, namespace: default, annotations: {%s}},
 spec: {ingressClassName: sluice, rules: [{http: {paths: [%s]}}]}}`, annotations, strings.Join(rules, ","))
}

func globalPlugin(fields string) string {
	return `{apiVersion: configuration.konghq.com/v1, kind: KongClusterPlugin,
 metadata: {name: all, labels: {global: "true"}, annotations: {kubernetes.io/ingress.class: sluice}}, ` + fields + "}"
}

// served describes each stored route by its path and the plugins that apply, and counts the API keys.
func (f *writerFixture) served() string {
	var routes []string
	for _, route := range f.list("routes") {
		var state string
		for _, p := range f.list("plugins") {
			scopes := scopesOf(p)
			if len(scopes) == 0 || scopes[0] == route["id"] || scopes[0] == referencedID(route["service"]) {
				state += strings.Replace(schema.GetString(p, "name"), "request-termination", "500", 1)
			}
		}
		if route["service"] == nil {
			state = cmp.Or(state, "503")
		}
		routes = append(routes, regexp.MustCompile(`/\w`).FindString(schema.GetString(route, "expression"))+"="+cmp.Or(state, "open"))
	}
	slices.Sort(routes)
	return strings.Join(routes, " ") + strings.Repeat(" key", len(f.list("keyauth_credentials")))
}

func TestWaitingForPlugins(t *testing.T) {
	t.Parallel()
	const (
		named      = "konghq.com/plugins: auth"
		service    = "{kind: Service, metadata: {name: web, annotations: {%s}}, spec: {ports: [{port: 80}]}}"
		auth       = "{kind: KongPlugin, metadata: {name: auth}, plugin: key-auth}"
		fromSecret = "plugin: key-auth, configFrom: {secretKeyRef: {namespace: default, name: s, key: key}}"
		secret     = "{kind: Secret, metadata: {name: s, labels: {konghq.com/credential: key-auth}}, stringData: {key: '{}'}}"
		consumer   = "{kind: KongConsumer, metadata: {name: c, annotations: {kubernetes.io/ingress.class: sluice, %s}}, username: c, credentials: [s]}"
	)

	type step struct {
		action, want string
		refused      int
	}
	annotate := step{shopIngress(named, "/a"), "/a=open", 0}

	for name, steps := range map[string][]step{
		"plugin arrives, then goes": {annotate, {auth, "/a=key-auth", 0}, {"delete " + auth, "/a=500", 1}},
		"plugin never arrives":      {annotate, {"expire", "/a=500", 1}, {"restart", "/a=500", 1}, {auth, "/a=key-auth", 0}},
		"plugin is invalid":         {annotate, {strings.Replace(auth, "key-auth", "acl", 1), "/a=500", 2}},
		"plugin is replaced":        {annotate, {auth, "/a=key-auth", 0}, {shopIngress(named+"2", "/a"), "/a=500", 1}},
		"Secret arrives":            {annotate, {"{kind: KongPlugin, metadata: {name: auth}, " + fromSecret + "}", "/a=open", 1}, {secret, "/a=key-auth", 0}},
		"path is added":             {{shopIngress(named, "/a", "/b"), "/a=open /b=503", 1}, {auth, "/a=key-auth /b=key-auth", 0}},
		"path is removed":           {{shopIngress("", "/a", "/b"), "/a=open /b=open", 0}, annotate},
		"Service gets a new route":  {{fmt.Sprintf(service, named), "/a=open", 0}, {shopIngress("", "/b"), "/b=500", 1}},
		"key is revoked": {
			{secret, "/a=open", 0},
			{fmt.Sprintf(consumer, ""), "/a=open key", 0},
			{fmt.Sprintf(consumer, named), "/a=open key", 0},
			{"delete " + secret, "/a=open", 1},
		},
		"global lacks its Secret": {{globalPlugin(fromSecret), "/a=open", 1}, {"expire", "/a=500", 1}, {secret, "/a=key-auth", 0}},
		"global role demands it":  {{globalPlugin("plugin: key-auth, config: {typo: 1}"), "/a=500", 1}},
		"global name is misspelled": {
			{globalPlugin("plugin: crs"), "/a=open", 1},
			{"expire", "/a=open", 1},
			{shopIngress("", "/a", "/b"), "/a=open /b=503", 2},
			{"restart", "/a=open /b=503", 2},
			{globalPlugin("plugin: cors"), "/a=cors /b=cors", 0},
		},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newWriterFixture(t)
			var history []graphtest.Object
			for i, s := range append([]step{{fmt.Sprintf(service, ""), "", 0}, {shopIngress("", "/a"), "/a=open", 0}}, steps...) {
				var objects []graphtest.Object
				switch manifest, deleted := strings.CutPrefix(s.action, "delete "); manifest {
				case "expire":
					f.expireWaits(time.Now().Add(pluginGrace))
				case "restart":
					f.restart()
					objects = history
				default:
					objects = graphtest.Parse(t, manifest)
					if deleted {
						objects[0].Object = nil
					}
					history = append(history, objects...)
				}

				f.graph.AllowWaits()
				for _, o := range objects {
					f.graph.Set(o.Ref, o.Object)
				}
				if _, err := f.write(t.Context()); err != nil {
					t.Fatal(err)
				}

				if got := f.served(); got != s.want || f.countRefused() != s.refused {
					t.Fatalf("step %d: got %q and refused %v, want %q and %d", i, got, f.refused, s.want, s.refused)
				}
			}
		})
	}
}
