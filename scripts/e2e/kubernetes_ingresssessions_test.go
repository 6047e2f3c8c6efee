package e2e

import (
	"crypto/tls"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestIngressSessionsAndPassthrough(t *testing.T) {
	t.Parallel()
	k := newKubeFixture(t)
	alice := "Basic " + base64.StdEncoding.EncodeToString([]byte("alice:secret"))
	secure := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Header.Get("Authorization") != alice {
			w.WriteHeader(http.StatusForbidden)
		}
	}))
	defer secure.Close()

	for name, address := range map[string]string{
		"stable": newEcho(t, "stable").address(),
		"next":   newEcho(t, "next").address(),
		"secure": secure.Listener.Addr().String(),
	} {
		_, port, _ := net.SplitHostPort(address)
		k.apply(`{apiVersion: v1, kind: Service, metadata: {name: %s}, spec: {type: ExternalName, externalName: localhost, ports: [{name: main, port: %s}]}}`,
			name, port)
	}

	k.apply(`{apiVersion: v1, kind: Secret, metadata: {name: users}, stringData: {auth: "alice:{PLAIN}secret"}}`)
	k.applyRule("both", "Prefix", "/", "stable", fmt.Sprintf("nginx/auth-type: basic, nginx/auth-secret: users, nginx/auth-url: %q", secure.URL), "")
	for _, behavior := range []string{"sticky", "legacy"} {
		k.applyRule(behavior, "Prefix", "/", "stable", "nginx/affinity: cookie", "")
		k.applyRule(behavior+"-canary", "Prefix", "/", "next", "nginx/canary: 'true', nginx/canary-weight: '50', nginx/affinity-canary-behavior: "+behavior, "")
	}
	const passthrough = "nginx/ssl-passthrough: 'true', nginx/force-ssl-redirect: 'true', nginx/allowlist-source-range: "
	k.applyRule("inside", "Prefix", "/", "secure", passthrough+"127.0.0.0/8", "")
	k.applyRule("outside", "Prefix", "/", "secure", passthrough+"192.0.2.0/24", "")

	c := newCluster(t, 2, "--kubernetes_controller=on", "--kubeconfig", k.Kubeconfig, "--ingress_class=nginx", "--kubernetes_trusted_namespaces=default")
	n := c.nodes[0]
	for _, node := range c.nodes {
		node.awaitStatus("/", 308, headers{"Host", "inside.test"})
	}

	t.Log("the auth server gets the password, and the backend does not")
	login := headers{"Host", "both.test", "Authorization", alice}
	n.awaitStatus("/", 200, login)
	if r := n.try("GET", "/", nil, login); r.status != 200 || strings.Contains(string(r.body), alice) {
		t.Errorf("got %d %s", r.status, r.body)
	}

	t.Log("a session stays on its side of a canary, on every node")
	cookieFrom := func(host, side string) (cookie string) {
		eventually(t, waitTimeout, func() error {
			r := n.try("GET", "/", nil, headers{"Host", host})
			cookie, _, _ = strings.Cut(r.header.Get("Set-Cookie"), ";")
			return checkContains(string(r.body), side)
		}, c.control)
		return cookie
	}

	for _, side := range []string{`"stable"`, `"next"`} {
		session := headers{"Host", "sticky.test", "Cookie", "INGRESSCOOKIE=other-app; " + cookieFrom("sticky.test", side)}
		eventually(t, waitTimeout, func() error { return checkContains(string(c.nodes[1].try("GET", "/", nil, session).body), side) }, c.control)
		for i := range 30 {
			k.must(checkContains(string(c.nodes[i%2].try("GET", "/", nil, session).body), side))
		}
	}
	if cookie := cookieFrom("legacy.test", `"next"`); cookie != "" {
		t.Errorf("a legacy canary set %s", cookie)
	}

	peerOf := func(name string) string {
		dialer := tls.Dialer{Config: &tls.Config{ServerName: name, InsecureSkipVerify: true}}
		conn, err := dialer.DialContext(t.Context(), "tcp", n.tls)
		if err != nil {
			return "nobody"
		}
		defer func() { _ = conn.Close() }()
		if conn.(*tls.Conn).ConnectionState().PeerCertificates[0].Equal(secure.Certificate()) {
			return "backend"
		}
		return "gateway"
	}

	for name, want := range map[string]string{"INSIDE.test": "backend", "outside.test": "nobody", "sticky.test": "gateway", "": "gateway"} {
		eventually(t, waitTimeout, func() error { return checkContains(name+": "+peerOf(name), want) }, c.control)
	}
	k.must(k.Do(t.Context(), "DELETE", "/apis/networking.k8s.io/v1/namespaces/default/ingresses/inside", nil, nil))
	eventually(t, waitTimeout, func() error { return checkContains(peerOf("inside.test"), "gateway") }, c.control)
}
