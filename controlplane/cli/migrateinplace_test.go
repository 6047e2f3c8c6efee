package cli

import (
	"fmt"
	"strings"
	"testing"
)

func edgePolicy(name, spec string) string {
	return manifest("networking.k8s.io/v1", "NetworkPolicy", "name: "+name+", namespace: edge", "spec: {"+spec+"}")
}

func edgeService(metadata, spec string) string {
	return manifest("v1", "Service", "namespace: edge, name: "+metadata, "spec: {selector: {app: old}, "+spec+"}")
}

func TestMigrateInPlace(t *testing.T) {
	const oldPods = "podSelector: {matchLabels: {app: old}}"
	const tunnel = "{podSelector: {matchLabels: {app: tunnel}}}"
	const nothingLeft = "0 incomplete, 0 different, 0 refused"
	nginx := oldProxy(`{name: controller, image: r.test/ingress-nginx/controller, args: [--publish-service=edge/old, "--validating-webhook=:8443"],
ports: [{name: http, containerPort: 80}, {name: webhook, containerPort: 8443}, {name: metrics, containerPort: 10254}]}`, 80) + shopIngress("nginx", "")

	webhook := func(target, policy string) string {
		return edgeService("hook", "ports: [{port: 443, targetPort: "+target+"}]") +
			manifest("admissionregistration.k8s.io/v1", "ValidatingWebhookConfiguration", "name: hook",
				"webhooks: [{failurePolicy: "+policy+", clientConfig: {service: {name: hook, namespace: edge}}}]")
	}
	cilium := func(rest string) string {
		return manifest("cilium.io/v2", "CiliumClusterwideNetworkPolicy", "name: p", rest)
	}
	calico := func(selector string) string {
		return manifest("projectcalico.org/v3", "GlobalNetworkPolicy", "name: p", fmt.Sprintf("spec: {selector: %q, ingress: [{action: Pass}]}", selector))
	}
	withPod := func(fields string) string { return strings.Replace(nginx, "containers:", fields+", containers:", 1) }
	withOwner := func(metadata string) string { return nginx + edgeService("extra, "+metadata, "ports: [{port: 80}]") }

	// Each case has manifests, followed by what the output and the error must contain or, after "!", must not.
	for name, c := range map[string][]string{
		"plain": {
			nginx, nothingLeft, "in the namespace edge", "service: old", "name: http", "ip_unprivileged_port_start",
			"!admitClients", "!dataPlaneEgress", "one data plane",
		},
		"no delay":      {nginx, "sluice/dataplane to the selector of Service edge/old", "without waiting"},
		"no controller": {shopIngress("nginx", ""), "--in-place: found no Deployment"},
		"broken file":   {"apiVersion: v1\nkind: [", "fix the refused", "!--in-place: found"},
		"backend policy": {
			nginx + shopPolicy("podSelector: {}, ingress: [{from: [{namespaceSelector: {}, "+oldPods+"}]}]"),
			nothingLeft, "shop/policy will select Sluice's pods only once",
		},
		"address policy": {nginx + shopPolicy("ingress: [{from: [{ipBlock: {cidr: 10.0.0.0/8}}]}]"), nothingLeft},
		"tunnel":         {nginx + manifest("v1", "ConfigMap", "name: tunnel", "data: {url: 'http://old.edge.svc'}"), nothingLeft},
		"only the tunnel": {
			nginx + edgePolicy("p", oldPods+", ingress: [{from: ["+tunnel+"]}]"),
			nothingLeft, "admitClients: false", "keep NetworkPolicy edge/p",
		},
		"only HTTPS": {nginx + edgePolicy("p", oldPods+", ingress: [{ports: [{port: 443}]}]"), "admitClients: false"},
		"open policy": {
			nginx + edgePolicy("p", oldPods+", ingress: [{ports: [{port: http}, {port: 443}]}], egress: [{}]"),
			nothingLeft, "!admitClients", "!dataPlaneEgress", "!keep Network", "!will select",
		},
		"limited egress": {
			nginx + edgePolicy("p", "podSelector: {}, policyTypes: [Egress], egress: [{to: ["+tunnel+"]}]"),
			nothingLeft, "dataPlaneEgress: true", "!admitClients",
		},
		"no API server": {
			nginx + edgePolicy("deny", "podSelector: {}, policyTypes: [Egress]") + edgePolicy("allow", oldPods+", policyTypes: [Egress], egress: [{}]"),
			"different: NetworkPolicy edge/deny", "networkPolicy.apiServer", "dataPlaneEgress: true", "edge/allow will select",
		},
		"empty egress": {nginx + edgePolicy("p", "podSelector: {}, ingress: [{}], egress: []"), nothingLeft, "!dataPlaneEgress"},
		"no policy": {
			nginx + manifest("networking.istio.io/v1", "Sidecar", "name: s, namespace: edge", "spec: {workloadSelector: {labels: {app: old}}, egress: [{}]}"),
			"!dataPlaneEgress",
		},
		"no namespace": {nginx + manifest("networking.k8s.io/v1", "NetworkPolicy", "name: p", "spec: {podSelector: {}}"), "!admitClients"},
		"all but the old pods": {
			nginx + edgePolicy("p", "podSelector: {matchExpressions: [{key: app, operator: NotIn, values: [old]}]}, policyTypes: [Egress]"),
			"dataPlaneEgress: true", "API server",
		},
		"egress in the nodes' network": {
			withPod("hostNetwork: true") + edgePolicy("p", "podSelector: {}, policyTypes: [Egress]"),
			"reach the backends before they join",
		},
		"Cilium's specs": {
			nginx + cilium("specs: [{endpointSelector: {matchLabels: {app: old}}, ingress: [{fromEntities: [cluster]}]}]"),
			nothingLeft, "admitClients: false",
		},
		"Cilium's own endpoints": {
			nginx + cilium("spec: {endpointSelector: {matchLabels: {'reserved:health': ''}}, ingress: [{}]}"),
			nothingLeft, "!admitClients",
		},
		"Calico":                {nginx + calico("all()"), "different: GlobalNetworkPolicy", "!admitClients: false"},
		"Calico for other pods": {nginx + calico("app == 'web'"), nothingLeft},
		"Sluice's own objects": {
			nginx + edgePolicy("own, labels: {app.kubernetes.io/part-of: sluice}",
				"podSelector: {matchLabels: {sluice/dataplane: sluice}}, policyTypes: [Ingress, Egress]"),
			nothingLeft, "!dataPlaneEgress",
		},
		"slow load balancer": {
			strings.NewReplacer(
				"args:", "lifecycle: {preStop: {exec: {command: [sh, -c, 'sleep 30; quit']}}}, args:",
				"spec: {template:", "spec: {minReadySeconds: 12, template:",
			).Replace(nginx),
			"drainSeconds: 30", "minReadySeconds: 12", "!without waiting",
		},
		"streams on nodes": {
			strings.NewReplacer(
				"args: [", "args: [--tcp-services-configmap=edge/tcp, ",
				"ports: [{name: http,", "ports: [{containerPort: 9001, hostPort: 2222}, {name: http,",
			).Replace(nginx) +
				manifest("v1", "ConfigMap", "name: tcp, namespace: edge", "data: {'9000': 'shop/web:80', '9001': 'shop/web:80'}"),
			"opens the port 9000 on the node", "port: 2222", "!the port 2222",
		},
		"policy by account": {
			nginx + manifest("cilium.io/v2", "CiliumNetworkPolicy", "name: p, namespace: shop",
				"spec: {ingress: [{fromEndpoints: [{matchLabels: {io.kubernetes.pod.namespace: edge, io.cilium.k8s.policy.serviceaccount: old}}]}]}"),
			"different: CiliumNetworkPolicy", "service account",
		},
		"webhook":          {nginx + webhook("webhook", "Fail"), nothingLeft, "refuses every change"},
		"numbered webhook": {nginx + webhook("8443", "Ignore"), "would send admission requests to Sluice's pods"},
		"metrics": {
			nginx + edgeService("metrics, labels: {scrape: x}", "ports: [{port: 10254, targetPort: metrics}]") +
				manifest("monitoring.coreos.com/v1", "ServiceMonitor", "name: m, namespace: edge", "spec: {selector: {matchLabels: {scrape: x}}}"),
			"edge/metrics stops working", "different: ServiceMonitor",
		},
		"autoscaler": {
			strings.Replace(nginx, "spec: {template:", "spec: {replicas: 7, template:", 1) +
				manifest("autoscaling/v2", "HorizontalPodAutoscaler", "name: h, namespace: edge",
					"spec: {scaleTargetRef: {name: old}, minReplicas: 3, maxReplicas: 9}"),
			nothingLeft, "delete HorizontalPodAutoscaler edge/h", "replicas: 7", "replicas: 3", "!one data plane",
		},
		"other port":   {nginx + edgeService("extra", "ports: [{port: 80}, {port: 81}]"), "do not serve its port 81", "keep Service edge/extra"},
		"health check": {withOwner("annotations: {lb.test/healthcheck-port: '10254'}"), "refused: Service edge/extra"},
		"IPv6":         {nginx + edgeService("extra", "ipFamilyPolicy: PreferDualStack, ports: [{port: 80}]"), "ipFamilyPolicy: PreferDualStack"},
		"fixed address": {
			nginx + edgeService("extra", "type: LoadBalancer, loadBalancerIP: 192.0.2.1, ports: [{port: 80, nodePort: 30080}]"),
			"!192.0.2.1", "!30080",
		},
		"Flux":    {withOwner("labels: {helm.toolkit.fluxcd.io/name: a}, annotations: {meta.helm.sh/release-name: b}"), "Flux's HelmRelease a"},
		"Argo CD": {withOwner("annotations: {argocd.argoproj.io/tracking-id: 'a:/Service:edge/extra'}"), "Argo CD's Application a\n"},
		"other node port": {
			strings.Replace(nginx, "containerPort: 80}", "containerPort: 80, hostPort: 32047}", 1),
			"httpPort: 32047", "port_maps: 80:80, 443:443",
		},
		"host network": {withPod("hostNetwork: true"), "ports on the nodes are closed"},
		"anti-affinity": {
			withPod(
				"affinity: {podAntiAffinity: {requiredDuringSchedulingIgnoredDuringExecution: [{topologyKey: node, labelSelector: {matchLabels: {app: old}}}]}}",
			),
			"one more free node", "key: sluice/dataplane",
		},
	} {
		out, err := checkManifests(t, "--in-place --ingress_class nginx", c[0])
		expectTexts(t, name, out+fmt.Sprint(err), c[1:])
	}
}

func TestMigrateReportsActionsFirst(t *testing.T) {
	manifests := oldNginx + shopIngress("nginx", "")
	for i := range 20 {
		for name, annotation := range map[string]string{"fine": "a: b", "ignored": "nginx.ingress.kubernetes.io/http2-push-preload: 'true'"} {
			manifests += manifest(
				"networking.k8s.io/v1",
				"Ingress",
				fmt.Sprintf("name: %s-%d, namespace: shop, annotations: {%s}", name, i, annotation),
				fmt.Sprintf(
					"spec: {ingressClassName: nginx, rules: [{host: %s-%d.test, http: {paths: [{path: /, pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]}",
					name,
					i,
				),
			)
		}
		manifests += manifest("networking.k8s.io/v1", "Ingress", fmt.Sprint("name: other-", i), "spec: {ingressClassName: other}")
	}
	manifests += manifest("networking.k8s.io/v1beta1", "Ingress", "name: old", "")

	short, _ := checkManifests(t, "--ingress_class nginx --values "+t.TempDir()+"/values.yaml", manifests)
	expectTexts(t, "default", short, []string{
		"ignored-19", "skipped: 17 more", "20 different", "!fine-", "!carried over:", "!mode: stateless", "publishStatus: true",
	})
	if !strings.HasPrefix(short, "refused: ") || strings.Count(short, "http2-push-preload") != 1 {
		t.Errorf("want the refusal first, and each finding once:\n%s", short)
	}

	for _, flag := range []string{"--all", "--json"} {
		full, _ := checkManifests(t, "--ingress_class nginx "+flag, manifests)
		expectTexts(t, flag, full, []string{"fine-19", "other-19", "proxy.httpPort", "stateless"})
	}
}
