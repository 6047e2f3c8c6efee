package e2e

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// TestKubernetesChecks uses the chart's webhook configuration and certificate with a local control plane.
func TestKubernetesChecks(t *testing.T) {
	t.Parallel()
	ctx, k, dir := t.Context(), newKubeFixture(t), t.TempDir()
	k.must(k.InstallCRDs(ctx, kongCRDs))
	install := func() {
		helm := exec.CommandContext(ctx, testkit.Program(t, "helm"), "upgrade", "--install", "sluice", "../../deploy/helm/sluice",
			"--kubeconfig", k.Kubeconfig, "--namespace=default",
			"--set=controller.enabled=true,controller.webhook.enabled=true,controller.nginxConfigMap=default/nginx")
		helm.Env = []string{"HOME=" + dir}
		if out, err := helm.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	install()
	var secret struct{ Data map[string][]byte }
	k.must(k.Get(ctx, "/api/v1/namespaces/default/secrets/sluice-webhook", &secret))
	for name, text := range secret.Data {
		k.must(os.WriteFile(filepath.Join(dir, name), text, 0o600))
	}
	install() // the first certificate must stay valid
	address := process.FreeAddress()
	_, port, _ := net.SplitHostPort(address)
	const service = `{apiVersion: v1, kind: Service, metadata: {name: sluice-webhook, namespace: default}, spec: {type: ExternalName, externalName: localhost}}`
	k.must(k.Delete(ctx, service))
	k.apply(service)
	k.apply(`{apiVersion: admissionregistration.k8s.io/v1, kind: ValidatingWebhookConfiguration, metadata: {name: sluice-webhook.default.svc},
webhooks: [{name: validate.sluice-gateway.github.io, clientConfig: {service: {name: sluice-webhook, namespace: default, port: %s}}},
{name: configmap.sluice-gateway.github.io, clientConfig: {service: {name: sluice-webhook, namespace: default, port: %[1]s}}}]}`, port)
	const configMap = `{apiVersion: v1, kind: ConfigMap, metadata: {name: nginx, namespace: default}, data: {block-cidrs: %s}}`
	k.apply(configMap, "192.0.2.1")

	t.Log("nothing is blocked while no control plane runs, and migrate finds the error")
	const typo = `{apiVersion: configuration.konghq.com/v1, kind: KongPlugin, metadata: {name: %s, namespace: default}, plugin: cors, config: {%s: 1}}`
	k.apply(typo, "old", "typo")
	k.applyIngress("broken", "old")
	k.applyIngress("shop", "")
	k.apply(
		`{apiVersion: networking.k8s.io/v1, kind: NetworkPolicy, metadata: {name: unrelated, namespace: default}, spec: {podSelector: {matchLabels: {a: b}}}}`,
	)
	k.apply(
		`{apiVersion: apiextensions.k8s.io/v1, kind: CustomResourceDefinition, metadata: {name: guards.unknown.test}, spec: {group: unknown.test, scope: Namespaced,
names: {kind: Guard, plural: guards}, versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object, x-kubernetes-preserve-unknown-fields: true}}}]}}`,
	)
	eventually(t, waitTimeout, func() error {
		return k.Do(ctx, "POST", "/apis/unknown.test/v1/namespaces/default/guards",
			`{apiVersion: unknown.test/v1, kind: Guard, metadata: {name: auth}, spec: {targetRef: {kind: Ingress, name: broken}}}`, nil)
	})
	out, code := binaryCLI(t, "sluice-controlplane", "KUBECONFIG="+k.Kubeconfig).
		run("migrate", "--kubernetes", "--all", "--kubernetes_trusted_namespaces=default")
	for _, want := range []string{
		"served: Ingress default/shop", "refused: Ingress default/broken", "config.typo", "refused: Guard default/auth", "0 incomplete, 0 different",
	} {
		k.must(checkContains(out, want))
	}
	if code != 3 || strings.Contains(k.text("/api/v1/events"), "config.typo") {
		t.Errorf("migrate exited with %d; want 3 and no Events", code)
	}

	c := newCluster(t, 1, "--kubernetes_controller=on", "--kubeconfig", k.Kubeconfig, "--kubernetes_trusted_namespaces=default",
		"--kubernetes_webhook_listen", address,
		"--kubernetes_webhook_cert", filepath.Join(dir, "tls.crt"), "--kubernetes_webhook_cert_key", filepath.Join(dir, "tls.key"),
		"--kubernetes_nginx_configmap=default/nginx")
	c.awaitMetric("sluice_kubernetes_rejected_objects 2")
	createTypo := func(name string) error {
		return k.Do(ctx, "POST", "/apis/configuration.konghq.com/v1/namespaces/default/kongplugins?dryRun=All", fmt.Sprintf(typo, name, "typo"), nil)
	}
	k.applyIngress("shop", "new")
	eventually(t, waitTimeout, func() error { return checkContains(fmt.Sprint(createTypo("new")), "config.typo: unknown field") }, c.control)
	if err := createTypo("of-another-controller"); err != nil {
		t.Errorf("a plugin that nothing names is refused: %v", err)
	}
	eventually(t, waitTimeout, func() error {
		err := k.Do(ctx, "PUT", "/api/v1/namespaces/default/configmaps/nginx?dryRun=All", fmt.Sprintf(configMap, "typo"), nil)
		return checkContains(fmt.Sprint(err), "is not an IP address")
	}, c.control)

	t.Log("repairs and early objects are admitted")
	k.apply(typo, "old", "max_ages")
	k.apply(typo, "old", "max_age")
	k.applyIngress("shop", "auth")
	k.apply(keyAuthManifests)
	c.nodes[0].awaitStatus("/shop", 401)
	c.awaitMetric("sluice_kubernetes_rejected_objects 0")
}
