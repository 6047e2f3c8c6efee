package kubernetes

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph/graphtest"
)

func TestIgnoredAnnotationsChangeNothing(t *testing.T) {
	for choice, c := range map[string]struct{ ingress, service string }{
		"kong":  {"nginx/rewrite-target: /, nginx/server-alias: b.test, nginx/canary: 'true'", "nginx.ingress.kubernetes.io/a: b"},
		"nginx": {"konghq.com/strip-path: 'true', ingress.kubernetes.io/force-ssl-redirect: 'true'", "konghq.com/path: /b"},
	} {
		config := graphtest.Config
		config.IgnoredAnnotations = ignoredAnnotations[choice]
		s := newScenario(t, config)
		s.replace(scenarioService, scenarioIngress("a", "a.test", "", ""))
		before := s.served()
		s.replace(strings.Replace(scenarioService, "web", "web, annotations: {"+c.service+"}", 1), scenarioIngress("a", "a.test", c.ingress, ""))
		s.check("Ingress default/a IgnoredAnnotation", "Service default/web IgnoredAnnotation")
		s.checkUnchanged(before)
	}
}

func TestTheClientAddressBehindTheProxyProtocol(t *testing.T) {
	for _, c := range []struct{ choice, ranges, header, event string }{
		{"auto", "", "proxy_protocol", "AmbiguousRealIP"},
		{"auto", "10.0.0.0/8, ::/0", "proxy_protocol", "AmbiguousRealIP"},
		{"auto", "10.0.0.0/8", "X-Forwarded-For", "AmbiguousRealIP"},
		{"proxy_protocol", "10.0.0.0/8", "proxy_protocol", "!AmbiguousRealIP"},
		{"header", "", "X-Forwarded-For", "!AmbiguousRealIP"},
	} {
		config := graphtest.Config
		config.NginxConfigMap = graph.Name{Namespace: "default", Name: "nginx"}
		config.NginxRealIP = c.choice
		s := newScenario(t, config)
		s.replace(scenarioService, scenarioIngress("a", "a.test", "", ""),
			fmt.Sprintf("{kind: ConfigMap, metadata: {name: nginx}, data: {use-proxy-protocol: 'true', use-forwarded-headers: 'true', proxy-real-ip-cidr: %q}}",
				c.ranges))
		s.check("real_ip_header:"+c.header, c.event)
	}
}

func TestUnlistedHostsRedirectAsInIngressNginx(t *testing.T) {
	const tls = "tls: [{hosts: [other.test], secretName: missing}]"
	hosts := []string{"unlisted.test", "off.test", "other.test", "a.wild.test", "a.b.wild.test", "alias.wild.test"}
	for controller, want := range map[string][]string{
		"k8s.io/ingress-nginx":                {"unlisted.test", "a.wild.test", "alias.wild.test"},
		"ingress-controllers.konghq.com/kong": nil,
	} {
		s := newScenario(t, graphtest.Config)
		s.replace(scenarioService, "{kind: IngressClass, metadata: {name: sluice}, spec: {controller: "+controller+"}}",
			scenarioIngress("a", "unlisted.test", "", tls), scenarioIngress("b", "unlisted.test", "", ""),
			scenarioIngress("c", "off.test", "nginx/ssl-redirect: 'false'", tls),
			scenarioIngress("d", "other.test", "nginx/server-alias: alias.wild.test", ""),
			scenarioIngress("e", "*.wild.test", "", tls), scenarioIngress("f", "a.wild.test", "", ""), scenarioIngress("g", "a.b.wild.test", "", ""))
		s.check(hosts...)
		for _, route := range s.list("routes") {
			for _, host := range hosts {
				servesHost := route["service"] != nil && strings.Contains(fmt.Sprint(route["expression"]), `"`+host+`"`)
				redirects := fmt.Sprint(route["protocols"]) == "[https]"
				if servesHost && redirects != slices.Contains(want, host) {
					t.Errorf("%s: %s: redirects = %v", controller, route["expression"], redirects)
				}
			}
		}
	}
}
