package e2e

import (
	"fmt"
	"testing"
)

func TestIngressesRunModSecurityRules(t *testing.T) {
	t.Parallel()
	const (
		injection = "/?id=1%27%20or%20%271%27=%271"
		enforce   = "SecRuleEngine On\nSecAuditLog /dev/stdout\n"
		denyAdmin = enforce + `SecRule REQUEST_URI "@beginsWith /app/admin" "id:1,phase:1,deny,status:451"`
		lookahead = enforce + `SecRule ARGS "@rx ^(?!a)" "id:1,phase:1,deny"`
		lenient   = enforce + `SecDefaultAction "phase:2,log,deny,status:423"
			SecRule ARGS:a "@streq bad"
			  "id:1,phase:2,deny,msg:\"Bad, refused\""
			SecRule MULTIPART_LF_LINE "!@eq 0" "id:2,phase:2,deny"
			SecRuleUpdateTargetById 910100 "!ARGS:a"`
	)
	snippet := func(rules string) string { return fmt.Sprintf("nginx/modsecurity-snippet: %q, ", rules) }

	k := newKubeFixture(t)
	k.applyEcho("one", "one")
	k.apply(`{apiVersion: v1, kind: ConfigMap, metadata: {name: nginx}, data: {enable-modsecurity: "true", enable-owasp-modsecurity-crs: "true"}}`)
	k.applyRule("detects", "Prefix", "/", "one", "", "")
	k.applyRule("enforces", "Prefix", "/", "one", snippet(enforce), "")
	k.applyRule("target", "ImplementationSpecific", "/app/(.*)", "one", snippet(denyAdmin)+"nginx/rewrite-target: /$1", "")
	k.applyRule("rewrite", "Prefix", "/", "one", snippet(denyAdmin)+"nginx/configuration-snippet: 'rewrite ^/app(.*) $1 break;'", "")
	k.applyRule("lenient", "Prefix", "/", "one", snippet(lenient), "")
	c := newCluster(t, 1, append(k.nginxSettings(), "--kubernetes_nginx_modsecurity=on")...)
	n := c.nodes[0]

	n.awaitStatus(injection, 200, headers{"Host", "detects.test"})
	n.awaitStatus("/", 200, headers{"Host", "enforces.test"})
	n.awaitStatus(injection, 403, headers{"Host", "enforces.test"})

	// As in nginx, the rules see the URI that the client sent.
	for _, host := range []string{"target.test", "rewrite.test"} {
		n.awaitStatus("/app/shop", 200, headers{"Host", host})
		n.awaitStatus("/app/admin", 451, headers{"Host", host})
	}

	// What ModSecurity loads is served, and Events name the parts that are left out.
	n.awaitStatus("/", 200, headers{"Host", "lenient.test"})
	n.awaitStatus("/?a=bad", 423, headers{"Host", "lenient.test"})
	n.awaitStatus(injection, 423, headers{"Host", "lenient.test"})
	for _, part := range []string{"deny of SecDefaultAction", "checks of MULTIPART_LF_LINE", "SecRuleUpdateTargetById 910100"} {
		k.await("/api/v1/namespaces/default/events", part)
	}

	// A wrong rule closes its own Ingress until it is repaired.
	k.applyRule("enforces", "Prefix", "/", "one", snippet(lookahead), "")
	k.await("/api/v1/namespaces/default/events", "modsecurity-snippet: line 3: ")
	n.awaitStatus(injection, 500, headers{"Host", "enforces.test"})
	n.awaitStatus("/", 200, headers{"Host", "detects.test"})

	k.applyRule("enforces", "Prefix", "/", "one", snippet(enforce), "")
	n.awaitStatus(injection, 403, headers{"Host", "enforces.test"})
}
