package kubernetes

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

func TestPluginThatADataPlaneLacks(t *testing.T) {
	t.Parallel()
	const newer = "plugin: key-auth, config: {realm: shop}"
	for name, test := range map[string]struct {
		manifests []string
		want      string
	}{
		"new global":    {[]string{globalPlugin(newer)}, "/a=500"},
		"edited global": {[]string{globalPlugin("plugin: key-auth"), globalPlugin(newer)}, "/a=key-auth"},
		"on a route":    {[]string{"{kind: KongPlugin, metadata: {name: auth}, " + newer + "}", shopIngress("konghq.com/plugins: auth", "/a")}, "/a=500"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			f := newWriterFixture(t)
			lacks := skew.Lacks{"plugins:key-auth.config.realm"}
			f.guard(t, &lacks)
			c := &Controller{graph: f.graph, writer: f.writer}
			c.o.Acknowledged = func() nodelist.Acknowledgment { return nodelist.Acknowledgment{} }

			write := func() {
				f.graph.SetUnsupported(lacks)
				_, err := f.write(t.Context())
				f.must(err)
			}

			base := []string{"{kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}", shopIngress("", "/a")}
			for _, manifest := range append(base, test.manifests...) {
				o := graphtest.Parse(t, manifest)[0]
				f.graph.Set(o.Ref, o.Object)
				write()
			}
			if got := f.served(); got != test.want || len(c.fleet().heldBack) != 1 {
				t.Errorf("got %q and held back %v, want %q and the plugin", got, c.fleet().heldBack, test.want)
			}

			lacks = nil
			write()
			if got := f.served(); got != "/a=key-auth" || len(c.fleet().heldBack) != 0 {
				t.Errorf("after the upgrade, got %q and held back %v", got, c.fleet().heldBack)
			}
		})
	}
}

// guard makes the store refuse what a data plane lacks.
func (f *writerFixture) guard(t *testing.T, lacks *skew.Lacks) {
	t.Helper()
	guard := &skew.Guard{Store: f.store, Checker: skew.NewChecker(f.validator.Kinds, plugins.Bundled().Set)}
	guard.Groups = func() []skew.Group { return []skew.Group{{Lacks: *lacks}} }
	guarded, err := catalog.New(t.Context(), catalog.Options{Plugins: plugins.Bundled().Set, Store: guard, Kinds: f.validator.Kinds})
	f.must(err)
	f.validator.Catalog = guarded
	f.restart()
}

func TestOldDataPlaneLeavesStoredProtection(t *testing.T) {
	t.Parallel()
	f := newWriterFixture(t)
	var lacks skew.Lacks
	f.guard(t, &lacks)
	for _, manifest := range []string{
		"{kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}",
		shopIngress("nginx.ingress.kubernetes.io/server-snippet: 'deny 192.0.2.1;'", "/a"),
	} {
		o := graphtest.Parse(t, manifest)[0]
		f.graph.Set(o.Ref, o.Object)
	}
	old := skew.Lacks{"plugins:nginx-directives"}
	for i, step := range []struct {
		lacks skew.Lacks
		want  string
	}{{old, "/a=500"}, {nil, "/a=nginx-directives"}, {old, "/a=nginx-directives"}} {
		lacks = step.lacks
		f.graph.SetUnsupported(lacks)
		_, err := f.write(t.Context())
		f.must(err)
		if got := f.served(); got != step.want {
			t.Errorf("step %d: got %q, want %q", i, got, step.want)
		}
	}
}
