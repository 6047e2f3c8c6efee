package e2e

import (
	"net"
	"testing"
)

func TestIngressHealthPath(t *testing.T) {
	t.Parallel()
	k := newKubeFixture(t)
	_, port, _ := net.SplitHostPort(newEcho(t, "web").address())
	k.apply(`{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {type: ExternalName, externalName: localhost, ports: [{name: main, port: %s}]}}`,
		port)
	k.apply(`{apiVersion: v1, kind: ConfigMap, metadata: {name: nginx}, data: {block-cidrs: 127.0.0.0/8, block-user-agents: bot, force-ssl-redirect: "true"}}`)
	k.applyRule("shop", "Prefix", "/shop", "web", "", "")
	c := newCluster(t, 1, "--kubernetes_controller=on", "--kubeconfig", k.Kubeconfig, "--ingress_class=nginx", "--kubernetes_trusted_namespaces=default",
		"--kubernetes_nginx_configmap=default/nginx", "--kubernetes_nginx_health_path=/healthz")
	n := c.nodes[0]
	n.awaitStatus("/healthz", 200, headers{})
	n.awaitStatus("/healthz", 403, headers{"User-Agent", "bot"})
	n.awaitStatus("/healthz", 403, headers{"Host", "shop.test"})
	n.awaitStatus("/other", 404, headers{})
}
