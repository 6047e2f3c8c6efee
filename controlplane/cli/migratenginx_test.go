package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane"
	"github.com/sluice-gateway/sluice/shared/settings"
)

// expectReport looks for texts in the report and its error. Those that start with "!" must be absent.
func expectReport(t *testing.T, class string, inPlace bool, manifests string, texts ...string) {
	t.Helper()
	file := filepath.Join(t.TempDir(), "all.yaml")
	if err := os.WriteFile(file, []byte(manifests), 0o600); err != nil {
		t.Fatal(err)
	}
	s, err := settings.Load(settings.Options{Plane: settings.ControlPlane, Environ: []string{"SLUICE_INGRESS_CLASS=" + class}, Files: []string{}})
	if err != nil {
		t.Fatal(err)
	}
	var report strings.Builder
	m := controlplane.Migration{Kubernetes: true, InPlace: inPlace, From: file, Report: &report, Progress: &report}
	err = controlplane.Migrate(t.Context(), controlplane.Options{Settings: s}, m)
	out := fmt.Sprint(&report, err)
	for _, expectation := range append(texts, "!hunter2") {
		if text, unwanted := strings.CutPrefix(expectation, "!"); strings.Contains(out, text) == unwanted {
			t.Errorf("want %s in\n%s", expectation, out)
		}
	}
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
			expectReport(t, "nginx", false, shopService+
				oldProxy("{name: controller, image: 'r.test/ingress-nginx/controller"+c.tag+"', args: [--publish-service=edge/old, --configmap=edge/keys, "+c.flags+"]}", 80)+
				manifest("v1", "ConfigMap", "name: keys, namespace: edge", "data: {"+c.keys+"}")+
				manifest("networking.k8s.io/v1", "Ingress", "name: web, namespace: shop, annotations: {"+c.annotation+"}", `spec: {ingressClassName: nginx,
rules: [{host: a.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}`), c.want...)
		})
	}
}
