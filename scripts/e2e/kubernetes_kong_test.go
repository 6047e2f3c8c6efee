package e2e

import (
	"encoding/base64"
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

// TestKongResources edits Kong's resources in the ways that move a unique value or a reference from one
// object to another, and checks each result at the proxy.
func TestKongResources(t *testing.T) {
	t.Parallel()
	ctx, k := t.Context(), newKubeFixture(t)
	k.must(k.InstallCRDs(ctx, kongCRDs))

	const (
		kong     = `{apiVersion: configuration.konghq.com/v1, kind: `
		class    = `kubernetes.io/ingress.class: sluice`
		label    = kong + `KongPlugin, metadata: {name: %[1]s}, plugin: response-transformer, config: {add: {headers: ["X-Tier:%[1]s"]}}}`
		consumer = kong + `KongConsumer, metadata: {name: %[1]s, annotations: {` + class +
			`, konghq.com/plugins: %[2]q}}, username: %[1]s, credentials: [login]}`
		login    = `{apiVersion: v1, kind: Secret, metadata: {name: login, labels: {konghq.com/credential: basic-auth}}, stringData: {username: u, password: %s}}`
		global   = kong + `KongClusterPlugin, metadata: {name: all, labels: {global: "true"}, annotations: {` + class + `}}, plugin: cors, config: {%s: 5}}`
		service  = `{apiVersion: v1, kind: Service, metadata: {name: web, annotations: {%s}}, spec: {%s, ports: [{port: %s}]}}`
		external = `type: ExternalName, externalName: localhost`
	)

	k.apply(kong + `KongPlugin, metadata: {name: auth}, plugin: basic-auth}`)
	k.apply(label, "free")
	k.apply(label, "gold")
	k.apply(login, "first")
	k.apply(consumer, "alice", "gold")
	k.applyIngress("tiered", "auth, free, gold")
	k.applyIngress("plain", "auth")
	k.applyIngress("open", "")

	c := newCluster(t, 1, "--kubernetes_controller=on", "--kubeconfig", k.Kubeconfig,
		"--kubernetes_trusted_namespaces=default", "--kubernetes_proxy_service=default/proxy")
	n := c.nodes[0]

	await := func(path, password, want string) {
		t.Helper()
		eventually(t, waitTimeout, func() error {
			r := n.try("GET", path, nil, headers{"Authorization", "Basic " + base64.StdEncoding.EncodeToString([]byte("u:"+password))})
			if got := strings.TrimSpace(fmt.Sprint(r.status, " ", r.header.Get("X-Tier"))); got != want {
				return fmt.Errorf("%s: got %q, want %q", path, got, want)
			}
			return nil
		}, c.control)
	}

	t.Log("a plugin on both a consumer and a route runs only for the combination")
	await("/tiered", "first", "200 gold")
	await("/plain", "first", "200")
	await("/tiered", "wrong", "401 free")
	k.applyIngress("tiered", "auth, free")
	await("/plain", "first", "200 gold")
	k.applyIngress("tiered", "auth, free, gold")
	await("/plain", "first", "200")

	t.Log("a password changes, and a credential passes to the younger consumer")
	k.apply(login, "second")
	await("/plain", "first", "401")
	await("/plain", "second", "200")
	k.apply(consumer, "bob", "")
	k.await("/apis/configuration.konghq.com/v1/namespaces/default/kongconsumers/bob", "an older credential has the same username")
	k.must(k.Delete(ctx, fmt.Sprintf(consumer, "alice", "")))
	await("/tiered", "second", "500") // gold now applies to all clients, as free does
	k.applyIngress("tiered", "auth, free")
	await("/tiered", "second", "200 free")

	t.Log("an invalid plugin refuses the requests of its consumer, its Service or everyone")
	k.apply(consumer, "bob", "missing")
	await("/plain", "second", "401")
	k.apply(consumer, "bob", "")
	await("/plain", "second", "200")

	k.apply(service, "konghq.com/plugins: missing", external, k.port)
	await("/open", "", "500")
	k.apply(service, "konghq.com/plugins: gold", external, k.port)
	await("/open", "", "200 gold")

	k.apply(global, "max_age")
	k.await("/apis/configuration.konghq.com/v1/kongclusterplugins/all", "status:True type:Programmed")
	k.apply(global, "max_ages")
	k.await("/apis/configuration.konghq.com/v1/kongclusterplugins/all", "the last valid version stays in effect")
	await("/open", "", "200 gold")

	guard := strings.NewReplacer("name: all", "name: guard", "cors", "key-auth").Replace(global)
	k.apply(guard, "typo")
	await("/open", "", "500 gold")
	await("/plain", "wrong", "500 gold") // not 401: the refusal comes before authentication
	k.apply(strings.Replace(guard, "config:", "disabled: true, config:", 1), "typo")
	await("/open", "", "200 gold")

	t.Log("a Service without endpoints has a policy and responds with 503")
	k.apply(`{apiVersion: configuration.konghq.com/v1beta1, kind: KongUpstreamPolicy, metadata: {name: p}, spec: {algorithm: least-connections}}`)
	k.apply(service, "konghq.com/upstream-policy: p", "type: ClusterIP", k.port)
	await("/open", "", "503")
	k.await("/apis/configuration.konghq.com/v1beta1/namespaces/default/kongupstreampolicies/p", "status:True type:Programmed")
	if got := c.get("/upstreams/web.default." + k.port + ".svc").text("algorithm"); got != "least-connections" {
		t.Errorf("the algorithm is %q", got)
	}
}

// TestDeletedTargetFinishesRequests checks what draining a terminating pod relies on.
func TestDeletedTargetFinishesRequests(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	arrived, release := make(chan struct{}), make(chan struct{})
	pod := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		arrived <- struct{}{}
		select {
		case <-release:
		case <-r.Context().Done():
		}
	}))
	pod.Config.Protocols = new(http.Protocols)
	pod.Config.Protocols.SetHTTP1(true)
	pod.Config.Protocols.SetUnencryptedHTTP2(true)
	pod.Start()
	t.Cleanup(pod.Close)

	c.must("POST", "/upstreams", object{"name": "pods"}, 201)
	c.addService("s", "http://pods", "/")
	for _, http2 := range []bool{false, true} {
		c.must("PATCH", "/services/s", object{"http2": http2}, 200)
		id := c.must("POST", "/upstreams/pods/targets", object{"target": pod.Listener.Addr().String()}, 201, waitForAll).text("id")

		done := make(chan error, 1)
		go func() { done <- c.nodes[0].try("GET", "/", nil).checkStatus(200) }()
		select {
		case <-arrived:
		case err := <-done:
			t.Fatalf("http2 %v: the request did not reach the target: %v", http2, err)
		}

		c.must("DELETE", "/upstreams/pods/targets/"+id, nil, 204, waitForAll)
		c.nodes[0].must("GET", "/", nil, 503)
		release <- struct{}{}
		if err := <-done; err != nil {
			t.Errorf("http2 %v: %v", http2, err)
		}
	}
}
