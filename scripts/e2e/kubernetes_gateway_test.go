package e2e

import (
	"bufio"
	"crypto/tls"
	"encoding/json"
	"fmt"
	"net"
	"net/http"
	"testing"
	"time"

	"github.com/sluice-gateway/sluice/scripts/e2e/process"
)

const (
	gatewayAPI  = `{apiVersion: gateway.networking.k8s.io/v1, kind: `
	gatewayPath = "/apis/gateway.networking.k8s.io/v1/namespaces/default/gateways/"
)

// tlsProbe sends HTTPS requests to an address, after a preamble such as a PROXY header.
type tlsProbe struct {
	c                 *cluster
	address, preamble string
}

// fetch returns the certificate's name, the status, and the upstream's URL or the redirect's. It
// returns "closed" if the handshake fails.
func (p tlsProbe) fetch(serverName, host, path string) string {
	raw, err := net.Dial("tcp", p.address)
	if err != nil {
		return "closed"
	}
	defer func() { _ = raw.Close() }()
	_ = raw.SetDeadline(time.Now().Add(waitTimeout))
	_, _ = fmt.Fprint(raw, p.preamble)
	conn := tls.Client(raw, clientTLS(serverName))
	if _, err := fmt.Fprintf(conn, "GET %s HTTP/1.1\r\nHost: %s\r\n\r\n", path, host); err != nil {
		return "closed"
	}
	r, err := http.ReadResponse(bufio.NewReader(conn), nil)
	if err != nil {
		return err.Error()
	}
	defer func() { _ = r.Body.Close() }()
	var echoed echoedRequest
	_ = json.NewDecoder(r.Body).Decode(&echoed)
	return fmt.Sprint(conn.ConnectionState().PeerCertificates[0].Subject.CommonName, " ", r.StatusCode, " ", echoed.URL, r.Header.Get("Location"))
}

func (p tlsProbe) await(host, path, want string) {
	p.c.t.Helper()
	eventually(p.c.t, waitTimeout, func() error {
		if got := p.fetch(host, host, path); got != want {
			return fmt.Errorf("%s%s: got %q, want %q", host, path, got, want)
		}
		return nil
	}, p.c.control)
}

func TestGateway(t *testing.T) {
	t.Parallel()
	ctx, k, address := t.Context(), newKubeFixture(t), process.FreeAddress()
	k.must(k.InstallGatewayAPI(ctx, "standard"))
	const (
		labels = `labels: {app.kubernetes.io/part-of: sluice, app.kubernetes.io/instance: a}`
		proxy  = `{apiVersion: v1, kind: Service, metadata: {name: proxy, ` + labels +
			`, annotations: {sluice-gateway.github.io/proxy-protocol: "true"}}, spec: {selector: {app: sluice}, ports: [{port: 80}]}}`
		class    = gatewayAPI + `GatewayClass, metadata: {name: sluice}, spec: {controllerName: sluice-gateway.github.io/controller}}`
		owned    = "/api/v1/namespaces/default/services?labelSelector=sluice-gateway.github.io/proxy-service"
		events   = "/api/v1/namespaces/default/events"
		rewrite  = `filters: [{type: URLRewrite, urlRewrite: {path: {type: `
		redirect = `filters: [{type: RequestRedirect, requestRedirect: {path: {type: `
	)
	k.applyCertificate("expired", -time.Minute)
	k.applyCertificate("wild", time.Hour)
	k.apply(proxy)
	k.apply(`{apiVersion: v1, kind: Service, metadata: {name: admin, ` + labels + `}, spec: {ports: [{port: 8001}]}}`)
	k.apply(class)
	k.apply(gatewayAPI + `Gateway, metadata: {name: edge}, spec: {gatewayClassName: sluice, listeners: [
{name: wild, port: 443, protocol: HTTPS, hostname: "*.test", tls: {certificateRefs: [{name: expired}, {name: wild}]}},
{name: late, port: 443, protocol: HTTPS, hostname: late.test, tls: {certificateRefs: [{name: late}]}}]}}`)
	backend := `backendRefs: [{name: web, port: ` + k.port + `}]`
	k.must(k.Apply(ctx, gatewayAPI+`HTTPRoute, metadata: {name: all}, spec: {parentRefs: [{name: edge}], rules: [{`+backend+`},
{matches: [{path: {value: /caf%C3%A9}}], `+rewrite+`ReplaceFullPath, replaceFullPath: "/é %2F"}}}], `+backend+`},
{matches: [{path: {value: /a%20b}}], `+rewrite+`ReplacePrefixMatch, replacePrefixMatch: /c%20d}}}], `+backend+`},
{matches: [{path: {value: /%c3%a9%3f}}], `+redirect+`ReplacePrefixMatch, replacePrefixMatch: /ü}}}]},
{matches: [{path: {type: Exact, value: /n%C3%A9%22%5C%25}}], `+redirect+`ReplaceFullPath, replaceFullPath: /x%20y}}}]},
{matches: [{path: {value: /latin/%E9}}], `+backend+`}]}}`))

	t.Log("a listener from before the controller keeps its port, and a new one cannot have a Gateway's")
	c := newCluster(t, 1)
	listener := object{"port": json.Number(port(address)), "hostname": "admin.test"}
	c.must("PUT", "/listeners/admin", listener, 200)
	c.control.stop()
	c.control.args = append(c.control.args, "--kubernetes_controller=on", "--kubeconfig", k.Kubeconfig, "--kubernetes_trusted_namespaces=default",
		"--kubernetes_proxy_service=default/proxy", "--kubernetes_gateway_ports="+port(address)+"-"+port(address))
	c.control.start()
	k.await(gatewayPath+"edge", "reason:NoResources")
	c.must("PATCH", "/listeners/admin", object{"hostname": "other.test"}, 200)
	c.must("POST", "/config", object{"config": c.get("/config").text("config")}, 201)
	c.must("DELETE", "/listeners/admin", nil, 204)
	k.must(checkContains(c.must("PUT", "/listeners/admin", listener, 409).text("message"), "kubernetes_gateway_ports"))
	c.must("POST", "/config", object{"_format_version": "3.0", "listeners": []object{{"name": "admin", "port": listener["port"]}}}, 409)

	t.Log("the port expects the PROXY protocol, and serves the certificate that has not expired")
	p := tlsProbe{c, address, "PROXY TCP4 192.0.2.7 192.0.2.1 4000 443\r\n"}
	p.await("a.test", "/", "wild 200 /")
	tlsProbe{c, address, ""}.await("a.test", "/", "closed")

	t.Log("paths have escapes")
	p.await("a.test", "/caf%c3%a9/x", "wild 200 /%C3%A9%20%2F")
	p.await("a.test", "/a%20b/e%20f%2F", "wild 200 /c%20d/e%20f%2F")
	p.await("a.test", "/%C3%A9%3F/%C3%A0", "wild 302 https://a.test/%C3%BC/%C3%A0")
	p.await("a.test", "/n%C3%A9%22%5C%25", "wild 302 https://a.test/x%20y")
	k.await(events, "the escapes in path /latin/%E9 are not UTF-8")

	t.Log("a listener without its Secret keeps its hostname")
	p.await("late.test", "/", "closed")
	if got := p.fetch("a.test", "late.test", "/"); got != "wild 421 " {
		t.Errorf("with the wildcard listener's server name: got %q", got)
	}
	k.applyCertificate("late", time.Hour)
	p.await("late.test", "/", "late 200 /")

	t.Log("the Service outlives the GatewayClass and the proxy Service")
	service := func() string {
		var list struct {
			Items []struct{ Metadata struct{ UID string } }
		}
		k.must(k.Get(ctx, owned, &list))
		return fmt.Sprint(list.Items)
	}
	k.await(owned, "ownerReferences:[map[apiVersion:v1 kind:Service name:admin")
	before := service()
	k.must(k.Delete(ctx, class))
	k.await(gatewayPath+"edge", "GatewayClass sluice does not exist observedGeneration:1 reason:Invalid status:False type:Programmed")
	k.await(events, "GatewayClass sluice does not exist")
	p.await("a.test", "/", "closed")
	k.must(k.Delete(ctx, proxy))
	k.await(events, "ProxyServiceMissing")
	k.apply(class)
	p.await("a.test", "/", "wild 200 /")
	if after := service(); after != before {
		t.Errorf("the Service changed from %s to %s", before, after)
	}
}

// TestUnmanagedGateway uses the objects that Kong's getting-started guide creates.
func TestUnmanagedGateway(t *testing.T) {
	t.Parallel()
	ctx, k := t.Context(), newKubeFixture(t)
	k.must(k.InstallGatewayAPI(ctx, "standard"))
	const (
		class = gatewayAPI + `GatewayClass, metadata: {name: kong, annotations: {konghq.com/gatewayclass-unmanaged: "true"}},
spec: {controllerName: konghq.com/kic-gateway-controller}}`
		gateway = gatewayAPI + `Gateway, metadata: {name: kong}, spec: {gatewayClassName: kong, listeners: [
{name: proxy, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: All}}}%s]}}`
		route = gatewayAPI + `HTTPRoute, metadata: {name: %s, annotations: {konghq.com/strip-path: "true"}}, spec: {parentRefs: [%s],
rules: [{matches: [{path: {type: PathPrefix, value: /echo}}], backendRefs: [{name: web, kind: Service, port: %s}]}]}}`
	)
	k.apply(`{apiVersion: v1, kind: Service, metadata: {name: proxy}, spec: {ports: [{name: http, port: 80}, {name: https, port: 443}]}}`)
	k.apply(class)
	k.apply(gateway, "")
	k.apply(route, "echo", "{name: kong}", k.port)
	c := newCluster(t, 1, "--kubernetes_controller=on", "--kubeconfig", k.Kubeconfig, "--ingress_class=kong",
		"--kubernetes_trusted_namespaces=default", "--kubernetes_proxy_service=default/proxy")
	n := c.nodes[0]
	n.awaitStatus("/echo", 200)
	k.await(gatewayPath+"kong", "status:True type:Programmed] map[") // in a listener, this condition is the last

	t.Log("listeners offer their certificates, and one without its Secret refuses its routes' requests")
	k.applyCertificate("demo", time.Hour)
	k.apply(gateway, `, {name: demo, port: 443, protocol: HTTPS, hostname: demo.test, tls: {certificateRefs: [{name: demo}]}},
{name: late, port: 443, protocol: HTTPS, hostname: late.test, tls: {certificateRefs: [{name: late}]}}`)
	p := tlsProbe{c, n.tls, ""}
	p.await("demo.test", "/echo/a", "demo 200 /a")
	k.must(checkContains(p.fetch("late.test", "late.test", "/echo/a"), " 500 "))
	k.applyCertificate("late", time.Hour)
	p.await("late.test", "/echo/a", "late 200 /a")

	t.Log("without its class the Gateway is not served, and says so")
	k.must(k.Delete(ctx, class))
	n.awaitStatus("/echo", 404)
	k.await(gatewayPath+"kong", "GatewayClass kong does not exist observedGeneration:2 reason:Invalid status:False type:Programmed")
}
