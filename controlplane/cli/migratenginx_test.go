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
				oldProxy("{name: controller, image: 'r.test/ingress-nginx/controller"+c.tag+
					"', args: [--publish-service=edge/old, --configmap=edge/keys, "+c.flags+"]}", 80)+
				manifest("v1", "ConfigMap", "name: keys, namespace: edge", "data: {"+c.keys+"}")+
				manifest("networking.k8s.io/v1", "Ingress", "name: web, namespace: shop, annotations: {"+c.annotation+"}", `spec: {ingressClassName: nginx,
rules: [{host: a.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}`), c.want...)
		})
	}
}

func TestMigrateNamesTheSettingForModSecurity(t *testing.T) {
	const (
		on         = " --kubernetes_nginx_modsecurity=on"
		hint       = "set kubernetes_nginx_modsecurity = on"
		annotation = "nginx.ingress.kubernetes.io/enable-modsecurity: 'true'"
		ownFile    = "volumeMounts: [{name: waf, mountPath: /etc/nginx/modsecurity/modsecurity.conf, subPath: a}]"
		otherFile  = "volumeMounts: [{name: waf, mountPath: /etc/nginx/modsecurity/custom}]"
	)

	for name, c := range map[string]struct {
		flags, keys, annotation, container string
		want                               []string
	}{
		"annotation":     {annotation: annotation, want: []string{hint, "1 refused", "!nginxModSecurity"}},
		"key":            {keys: "enable-modsecurity: 'true'", want: []string{hint}},
		"detection only": {keys: "enable-modsecurity: 'true', modsecurity-snippet: SecRuleEngine DetectionOnly", want: []string{hint, "0 refused"}},
		"setting":        {flags: on, annotation: annotation, want: []string{"!" + hint, "0 different, 0 refused", "nginxModSecurity: true"}},
		"audit log":      {flags: on, keys: "enable-modsecurity: 'true', modsecurity-snippet: SecAuditLog /a", want: []string{"0 different, 0 refused"}},
		"replaced file":  {flags: on, annotation: annotation, container: ownFile, want: []string{"volume waf at /etc/nginx/modsecurity/modsecurity.conf"}},
		"other file":     {flags: on, annotation: annotation, container: otherFile, want: []string{"!replaces files"}},
	} {
		t.Run(name, func(t *testing.T) {
			expectReport(t, "nginx"+c.flags, shopService+
				oldProxy("{name: controller, image: r.test/ingress-nginx/controller, args: [--publish-service=edge/old, --configmap=edge/keys], "+
					c.container+"}", 80)+
				manifest("v1", "ConfigMap", "name: keys, namespace: edge", "data: {"+c.keys+"}")+
				manifest("networking.k8s.io/v1", "Ingress", "name: web, namespace: shop, annotations: {"+c.annotation+"}", `spec: {ingressClassName: nginx,
rules: [{host: a.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}`), c.want...)
		})
	}
}

// Wherever ingress-nginx is told to accept larger or slower requests, the values do the same or the report names the setting.
func TestMigrateNamesLimitsOnRequests(t *testing.T) {
	const (
		same    = "0 different, 0 refused"
		buffers = "set nginx_http_large_client_header_buffers = 4 16k"
	)
	check := func(name, keys, annotation string, want ...string) {
		t.Run(name, func(t *testing.T) {
			expectReport(t, "nginx", shopService+
				oldProxy("{name: controller, image: r.test/ingress-nginx/controller, args: [--publish-service=edge/old, --configmap=edge/keys]}", 80)+
				manifest("v1", "ConfigMap", "name: keys, namespace: edge",
					"data: {allow-snippet-annotations: 'true', annotations-risk-level: Critical, "+keys+"}")+
				manifest("networking.k8s.io/v1", "Ingress", "name: web, namespace: shop, annotations: {"+annotation+"}", `spec: {ingressClassName: nginx,
rules: [{host: a.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}`), want...)
		})
	}

	for directive, advice := range map[string]string{
		"large_client_header_buffers 4 16k": buffers,
		"client_header_buffer_size 16k":     buffers,
		"client_header_timeout 5m":          "set nginx_http_client_header_timeout = 5m",
		"client_body_timeout 5m":            "set nginx_http_client_body_timeout = 5m",
		"send_timeout 5m":                   "set nginx_http_send_timeout = 5m",
	} {
		snippet := "-snippet: '" + directive + ";'"
		want := []string{"1 different", advice, "!only tunes"}
		check("annotation with "+directive, "", "nginx.ingress.kubernetes.io/server"+snippet, want...)
		check("server-snippet with "+directive, "server"+snippet, "", want...)
		check("http-snippet with "+directive, "http"+snippet, "", want...)
	}

	check("default", "server-snippet: 'large_client_header_buffers 4 8k; client_header_buffer_size 4k;'", "", same)
	check("key", "large-client-header-buffers: 4 16k", "", same, "nginx_http_large_client_header_buffers: 4 16k")
	check("key of a timeout", "client-body-timeout: '300'", "", same, "nginx_http_client_body_timeout")
	check("large first buffer", "client-header-buffer-size: 16k", "", "1 different", buffers)
	check("small first buffer", "client-header-buffer-size: 16k, large-client-header-buffers: 4 16k", "", same)
}
