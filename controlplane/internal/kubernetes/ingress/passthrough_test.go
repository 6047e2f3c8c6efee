package ingress_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress"
)

func TestPassthroughSkipsNoRestriction(t *testing.T) {
	t.Parallel()
	const office = "nginx/allowlist-source-range: 192.0.2.0/24"
	sibling := func(name, path, annotations string) string {
		return manifest(name, "a.test", "Prefix", path, annotations, "")
	}
	for _, c := range []struct{ annotations, others, refusal string }{
		{office, sibling("b", "/b", office), ""},
		{"", sibling("solver", "/.well-known/acme-challenge/a", office), ""},
		{"", sibling("b, namespace: later", "/b", office), ""},
		{"", sibling("b, namespace: before", "/b", ""), "from the older Ingress before/b"},
		{"", sibling("b", "/b", office), "allowlist-source-range of Ingress default/b"},
		{"nginx/auth-url: 'http://auth.test'", "", "would skip the authentication"},
		{"nginx/server-snippet: deny all;", "", "server-snippet of Ingress default/a"},
		{"nginx/limit-rps: '1'", "", "limit-rps of Ingress default/a"},
		{
			"",
			"{kind: KongClusterPlugin, metadata: {name: keys, labels: {global: 'true'}, annotations: {kubernetes.io/ingress.class: sluice}}, plugin: key-auth}",
			"KongClusterPlugin keys",
		},
		{"konghq.com/methods: GET", "", "would skip annotation konghq.com/methods"},
	} {
		r := graphtest.Translate(t, ingress.Translators, service+sibling("a", "/", "nginx/ssl-passthrough: 'true', "+c.annotations)+c.others)
		passes := strings.Contains(r.Text, "proxy_listen.passthrough")
		if passes != (c.refusal == "") || !strings.Contains(r.Text, c.refusal) {
			t.Errorf("%+v: got\n%s", c, r.Text)
		}
	}
}
