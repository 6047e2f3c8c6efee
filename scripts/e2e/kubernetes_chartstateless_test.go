package e2e

import (
	"bytes"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
)

// sandboxNode is the address at which pods reach the test.
const sandboxNode = "10.244.0.1"

const statelessApp = `{apiVersion: v1, kind: Service, metadata: {name: web, namespace: sluice}, spec: {ports: [{name: http, port: 80}]}}
---
{apiVersion: networking.k8s.io/v1, kind: Ingress, metadata: {name: web, namespace: sluice},
spec: {ingressClassName: sluice, rules: [{http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}}`

func (r *chartRelease) pod(name string) (pod corev1.Pod) {
	r.t.Helper()
	r.must(r.cluster.Get(r.t.Context(), releaseAPI+"pods/"+name, &pod))
	return pod
}

// leader returns the name of the pod that holds the Lease.
func (r *chartRelease) leader() string {
	var lease coordinationv1.Lease
	r.must(r.cluster.Get(r.t.Context(), "/apis/coordination.k8s.io/v1/namespaces/sluice/leases/sluice-controlplane", &lease))
	name, _, _ := strings.Cut(*lease.Spec.HolderIdentity, "_")
	return name
}

// moveEndpoint gives the app a new endpoint, and prints how long it takes until every data plane uses it.
func (r *chartRelease) moveEndpoint(after string) {
	r.t.Helper()
	started := time.Now()
	listener, err := net.Listen("tcp", sandboxNode+":0")
	r.must(err)
	_, port, _ := net.SplitHostPort(listener.Addr().String())
	server := &http.Server{Handler: http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte(port)) })}
	go func() { _ = server.Serve(listener) }()
	r.t.Cleanup(func() { _ = server.Close() })
	r.must(r.cluster.Apply(r.t.Context(), fmt.Sprintf(`{apiVersion: discovery.k8s.io/v1, kind: EndpointSlice, addressType: IPv4,
metadata: {name: web, namespace: sluice, labels: {kubernetes.io/service-name: web}},
ports: [{name: http, port: %s}], endpoints: [{addresses: [%s]}]}`, port, sandboxNode)))
	for _, name := range r.pods().proxies {
		proxy := &client{t: r.t, base: "http://" + r.pod(name).Status.PodIP + ":8000"}
		eventually(r.t, 2*waitTimeout, func() error { return checkContains(string(proxy.try("GET", "/", nil).body), port) })
	}
	_, _ = fmt.Fprintf(os.Stderr, "an endpoint change was live %.1f s after %s\n", time.Since(started).Seconds(), after)
}

// silence drops every TCP packet that a control plane's pod sends.
func (r *chartRelease) silence(name string) (restore func()) {
	r.t.Helper()
	variable := []byte("POD_ADDRESS=" + r.pod(name).Status.PodIP + "\x00")
	files, err := filepath.Glob("/proc/*/environ") // the sandbox has its own processes
	r.must(err)
	for _, file := range files {
		if environ, _ := os.ReadFile(file); bytes.Contains(environ, variable) {
			ip := "nsenter --net=" + filepath.Dir(file) + "/ns/net ip"
			r.run("%s rule add pref 2 ipproto tcp blackhole", ip)
			return func() { r.run("%s rule delete pref 2", ip) }
		}
	}
	r.t.Fatalf("pod %s has no process", name)
	return nil
}

// checkAdminService checks that each new connection needs the token, and reaches the leader's view.
func (r *chartRelease) checkAdminService() {
	var secret corev1.Secret
	r.must(r.cluster.Get(r.t.Context(), releaseAPI+"secrets/sluice-admin", &secret))
	admin := &client{t: r.t, base: r.serviceURL("sluice-admin")}
	token := headers{"Kong-Admin-Token", string(secret.Data["token"])}
	for range 10 {
		admin.must("GET", "/", nil, 401)
		r.must(checkContains(admin.must("GET", "/", nil, 200, token).text("hostname"), r.leader()))
	}
}

func TestChartWithoutAStore(t *testing.T) {
	releasedCharts(t)
	const upgrade = "helm upgrade --install sluice " + currentChart + " --wait --timeout=150s --reuse-values --set "
	install := func(r *chartRelease, values string) (stopTraffic func()) {
		r.run(upgrade+"controller.enabled=true,%s", values)
		r.must(r.cluster.Apply(r.t.Context(), statelessApp))
		r.moveEndpoint("the installation")
		return r.startTraffic()
	}

	t.Run("failures", func(t *testing.T) {
		withChartRelease(t, func(r *chartRelease) {
			defer install(r, "mode=stateless,controller.webhook.enabled=true")()
			r.awaitRollout()
			r.checkAdminService()

			failed := r.leader()
			restore := r.silence(failed)
			r.moveEndpoint("the leader fell silent")
			const readyPods = "{.items[*].endpoints[?(@.conditions.ready==true)].targetRef.name}"
			r.run("kubectl get endpointslices -l kubernetes.io/service-name=sluice-controlplane -o jsonpath='%s' | grep %s", readyPods, failed)
			restore()
			r.run("kubectl wait pod/%s --timeout=90s --for=jsonpath='{.status.containerStatuses[0].restartCount}'=1", failed)
			r.awaitRollout()

			drained := r.leader()
			eviction := object{"apiVersion": "policy/v1", "kind": "Eviction", "metadata": object{"name": drained}}
			eventually(t, waitTimeout, func() error {
				return r.cluster.Do(t.Context(), "POST", releaseAPI+"pods/"+drained+"/eviction", eviction, nil)
			})
			r.run("kubectl wait pod/%s --for=delete", drained)
			r.moveEndpoint("the leader's eviction")

			r.run(upgrade + "controlPlane.settings.log_level=info")
			r.awaitRollout()
			r.moveEndpoint("an upgrade")
			r.run(helmRollback)
			r.awaitRollout()
			r.moveEndpoint("a rollback")
			r.run(helmRollback)
			r.awaitRollout()
			r.run(upgrade + "mode=stateless") // the claim that is left over is no reason to refuse

			const invalid = `{apiVersion: configuration.konghq.com/v1, kind: KongPlugin, plugin: cors, config: {max_age: x},
metadata: {name: bad, namespace: sluice, annotations: {kubernetes.io/ingress.class: sluice}}}`
			eventually(t, waitTimeout, func() error {
				err := r.cluster.Do(t.Context(), "POST", "/apis/configuration.konghq.com/v1/namespaces/sluice/kongplugins?dryRun=All", invalid, nil)
				return checkContains(fmt.Sprint(err), "if this were applied")
			})
		})
	})

	t.Run("last valid versions", func(t *testing.T) {
		withChartRelease(t, func(r *chartRelease) {
			defer install(r, "mode=stateless")()

			const secret = "secret/sluice-controlplane-last-valid"
			const global = `{apiVersion: configuration.konghq.com/v1, kind: KongClusterPlugin, plugin: ip-restriction, config: {deny: [192.0.2.0/%d]},
metadata: {name: deny, labels: {global: "true"}, annotations: {kubernetes.io/ingress.class: sluice}}}`
			r.must(r.cluster.Apply(t.Context(), fmt.Sprintf(global, 24)))
			r.run("kubectl wait kongclusterplugin/deny --for=condition=Programmed")
			r.must(r.cluster.Apply(t.Context(), fmt.Sprintf(global, 33)))
			r.run("kubectl wait %s --for=jsonpath='{.data.records}'", secret)

			r.run(upgrade + "controlPlane.settings.log_level=info")
			r.awaitRollout()
			r.moveEndpoint("an upgrade with an invalid global plugin")
		})
	})

	t.Run("switch", func(t *testing.T) {
		withChartRelease(t, func(r *chartRelease) {
			defer install(r, "mode=hybrid")()
			r.run("(! " + upgrade + "mode=stateless) 2>&1 | grep 'would drop'")

			r.run("kubectl delete deployment/sluice-controlplane-0 pvc/state-sluice-controlplane-0")
			r.run(upgrade + "mode=stateless")
			r.moveEndpoint("the switch to stateless")

			r.run(upgrade + "mode=hybrid")
			r.awaitRollout()
			r.moveEndpoint("the switch back")
		})
	})
}
