package cli

import (
	"fmt"
	"testing"
)

// expectReport checks the full report of manifests with expectTexts.
func expectReport(t *testing.T, flags, manifests string, texts ...string) {
	t.Helper()
	out, err := checkManifests(t, "--all --ingress_class "+flags, manifests)
	expectTexts(t, flags, out+fmt.Sprint(err), append(texts, "!hunter2"))
}

func TestMigrateKeepsWhatIngressNginxIgnores(t *testing.T) {
	const (
		same        = "0 different, 0 refused"
		passthrough = "ssl-passthrough: 'true'"
		snippet     = "configuration-snippet: 'add_header A a;'"
	)
	for name, c := range map[string]struct {
		tag, flags, keys, annotation string
		want                         []string
	}{
		"defaults":              {want: []string{same, "kubernetes_nginx_health_path: /healthz", "kubernetes_nginx_ssl_passthrough: false"}},
		"health path":           {flags: "--health-check-path=/up", want: []string{same, "kubernetes_nginx_health_path: /up"}},
		"invalid health path":   {flags: "--health-check-path=up", want: []string{"--health-check-path is not carried over"}},
		"passthrough off":       {annotation: passthrough, want: []string{same}},
		"passthrough on":        {flags: "--enable-ssl-passthrough", annotation: passthrough, want: []string{same, "kubernetes_nginx_ssl_passthrough: true"}},
		"invented keys":         {keys: "rate-limit: '9', limit-rps: '9', rate-limit-window: 1m, enable-cors: 'true'", want: []string{same, "!would be lost"}},
		"real limit":            {keys: "limit-rate: '9'", want: []string{"would be lost", "1 different"}},
		"removed key":           {keys: "enable-opentracing: 'true'", want: []string{"1 different"}},
		"invented annotation":   {annotation: "rate-limit: '9'", want: []string{same}},
		"real annotation":       {annotation: "mirror-target: 'http://a.test'", want: []string{"1 different"}},
		"key of Sluice alone":   {keys: "allowlist-source-range: 10.0.0.0/8", want: []string{"would obey key allowlist-source-range"}},
		"old snippet":           {tag: ":v1.8.5", annotation: snippet, want: []string{"!would obey"}},
		"dropped snippet":       {tag: ":v1.11.5", annotation: snippet, want: []string{"without the key allow-snippet-annotations"}},
		"risky snippet":         {keys: "allow-snippet-annotations: 'true'", annotation: snippet, want: []string{"without the key annotations-risk-level"}},
		"allowed snippet":       {keys: "allow-snippet-annotations: 'true', annotations-risk-level: Critical", annotation: snippet, want: []string{same}},
		"headers without a key": {annotation: "custom-headers: shop/headers", want: []string{"without the key global-allowed-response-headers"}},
	} {
		t.Run(name, func(t *testing.T) {
			if c.annotation != "" {
				c.annotation = "nginx.ingress.kubernetes.io/" + c.annotation
			}
			expectReport(t, "nginx", shopService+
				oldProxy("{name: controller, image: 'r.test/ingress-nginx/controller"+c.tag+"', args: [--publish-service=edge/old, --configmap=edge/keys, "+c.flags+"]}", 80)+
				manifest("v1", "ConfigMap", "name: keys, namespace: edge", "data: {"+c.keys+"}")+
				manifest("networking.k8s.io/v1", "Ingress", "name: web, namespace: shop, annotations: {"+c.annotation+"}", `spec: {ingressClassName: nginx,
rules: [{host: a.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}`), c.want...)
		})
	}
}
