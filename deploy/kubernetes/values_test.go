package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// checkProxyPorts checks that the proxy Services, the container's listeners and its NetworkPolicy have the
// same ports.
func checkProxyPorts(t *testing.T, all []runtime.Object, pod *corev1.PodTemplateSpec, s *settings.Settings) {
	t.Helper()
	describe := func(name string, protocol *corev1.Protocol) string {
		ports := pod.Spec.Containers[0].Ports
		i := slices.IndexFunc(ports, func(p corev1.ContainerPort) bool { return p.Name == name })
		if i < 0 {
			t.Fatalf("the container has no port %s", name)
		}

		udp := protocol != nil && *protocol == corev1.ProtocolUDP
		if udp != (ports[i].Protocol == corev1.ProtocolUDP) {
			t.Errorf("the container's port %s has another protocol", name)
		}
		return fmt.Sprint(ports[i].ContainerPort, " udp=", udp)
	}

	var listening, published, allowed []string
	for _, l := range slices.Concat(s.Listeners("proxy_listen"), s.Listeners("stream_listen")) {
		listening = append(listening, fmt.Sprint(l.Port, " udp=", l.Network == "udp"))
	}

	for _, o := range all {
		if service, ok := o.(*corev1.Service); ok && strings.HasPrefix(service.Name, "sluice-proxy") {
			for _, p := range service.Spec.Ports {
				published = append(published, describe(p.TargetPort.StrVal, &p.Protocol))
			}
		}
	}

	for _, rule := range findObject[*networkingv1.NetworkPolicy](t, all, pod.Spec.ServiceAccountName).Spec.Ingress {
		for _, p := range rule.Ports {
			if len(rule.From) == 0 && p.EndPort == nil && p.Port.StrVal != "peer" {
				allowed = append(allowed, describe(p.Port.StrVal, p.Protocol))
			}
		}
	}

	for _, list := range [][]string{listening, published, allowed} {
		slices.Sort(list)
	}
	if !slices.Equal(listening, published) || !slices.Equal(listening, allowed) {
		t.Errorf("listening on %v, published %v, allowed %v", listening, published, allowed)
	}
}

// expect compares values in pairs of got and want, by what they describe.
func expect(t *testing.T, pairs map[string][2]any) {
	t.Helper()
	for what, pair := range pairs {
		if diff := cmp.Diff(pair[1], pair[0]); diff != "" {
			t.Errorf("%s (-want +got):\n%s", what, diff)
		}
	}
}

func TestChartServiceAndPodValues(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	all := renderChart(t, "custom")
	tcp, udp := findObject[*corev1.Service](t, all, "sluice-proxy"), findObject[*corev1.Service](t, all, "sluice-proxy-udp")
	deployment := findObject[*appsv1.Deployment](t, all, dataPlane).Spec
	pod := deployment.Template.Spec
	findObject[*corev1.ConfigMap](t, all, "sluice-map")
	findObject[*corev1.ConfigMap](t, all, "text")
	expect(t, map[string][2]any{
		"source ranges":   {slices.Concat(tcp.Spec.LoadBalancerSourceRanges, udp.Spec.LoadBalancerSourceRanges), []string{"10.0.0.0/8", "10.0.0.0/8"}},
		"class":           {*udp.Spec.LoadBalancerClass, "example.com/lb"},
		"node ports":      {[]int32{tcp.Spec.Ports[0].NodePort, tcp.Spec.Ports[1].NodePort, udp.Spec.Ports[0].NodePort}, []int32{0, 30043, 30053}},
		"TCP annotations": {tcp.Annotations, map[string]string{"internal": "true"}},
		"UDP annotations": {udp.Annotations, map[string]string{"internal": "true", "kind": "udp"}},
		"stream_listen":   {environmentOf(t, all, dataPlane)["SLUICE_STREAM_LISTEN"], "0.0.0.0:5432, 0.0.0.0:6360 ssl, 0.0.0.0:5353 udp"},
		"digest":          {strings.SplitAfter(pod.Containers[0].Image, "@")[1], "sha256:" + strings.Repeat("d", 64)},
		"user and group":  {[]int64{*pod.SecurityContext.RunAsUser, *pod.SecurityContext.FSGroup}, []int64{1000, 65532}},
		"read-only root":  {*pod.Containers[0].SecurityContext.ReadOnlyRootFilesystem, false},
		"init container":  {pod.InitContainers[0].SecurityContext, pod.Containers[0].SecurityContext},
		"spread":          {[]any{len(pod.TopologySpreadConstraints), pod.TopologySpreadConstraints[0].LabelSelector}, []any{1, deployment.Selector}},
	})
}

func TestChartTakesTheManualsValuesForTheProxyProtocol(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	page, err := os.ReadFile("../../docs/kubernetes/kubernetes.md")
	if err != nil {
		t.Fatal(err)
	}
	_, section, _ := strings.Cut(string(page), "### PROXY protocol")
	_, values, _ := strings.Cut(section, "```yaml\n")
	values, _, _ = strings.Cut(values, "```")
	path := filepath.Join(t.TempDir(), "values.yaml")
	if err := os.WriteFile(path, []byte(values), 0o600); err != nil {
		t.Fatal(err)
	}

	all := renderChart(t, "hybrid", "--values="+path)
	s := loadContainerSettings(t, all, &findPod(t, all, dataPlane).Spec.Containers[0], settings.DataPlane)
	listeners := s.Listeners("proxy_listen")
	annotations := findObject[*corev1.Service](t, all, "sluice-proxy").Annotations
	expect(t, map[string][2]any{
		"listeners":      {[]bool{listeners[0].ProxyProtocol, listeners[1].ProxyProtocol}, []bool{true, true}},
		"real_ip_header": {s.String("real_ip_header"), "proxy_protocol"},
		"trusted":        {s.IsSet("nginx_proxy_set_real_ip_from"), true},
		"annotation":     {annotations["service.beta.kubernetes.io/aws-load-balancer-proxy-protocol"], "*"},
	})
}

func TestChartOnNodes(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	all := renderChart(t, "edge")
	set := findObject[*appsv1.DaemonSet](t, all, dataPlane).Spec
	pod, env := set.Template.Spec, environmentOf(t, all, dataPlane)
	withHostPorts := findObject[*appsv1.Deployment](t, renderChart(t, "hybrid", "--set=dataPlane.hostPorts=true"), dataPlane).Spec
	ports := withHostPorts.Template.Spec.Containers[0].Ports
	expect(t, map[string][2]any{
		"network":  {[]any{pod.HostNetwork, pod.DNSPolicy}, []any{true, corev1.DNSClusterFirstWithHostNet}},
		"priority": {pod.PriorityClassName, "system-node-critical"},
		"root":     {*pod.SecurityContext.RunAsNonRoot, false},
		"capabilities": {
			*pod.Containers[0].SecurityContext.Capabilities,
			corev1.Capabilities{Add: []corev1.Capability{"NET_BIND_SERVICE"}, Drop: []corev1.Capability{"ALL"}},
		},
		"port_maps":     {env["SLUICE_PORT_MAPS"], "80:80, 443:443"},
		"status":        {[]string{env["SLUICE_STATUS_LISTEN"], pod.Containers[0].ReadinessProbe.HTTPGet.Host}, []string{"127.0.0.1:8007", "127.0.0.1"}},
		"Gateway ports": {environmentOf(t, all, controlPlane)["SLUICE_KUBERNETES_GATEWAY_PORTS"], "20000-29999"},
		"surge":         {[]int{set.UpdateStrategy.RollingUpdate.MaxSurge.IntValue(), withHostPorts.Strategy.RollingUpdate.MaxSurge.IntValue()}, []int{0, 0}},
		"host port":     {ports[len(ports)-1], corev1.ContainerPort{Name: "proxy-tls", ContainerPort: 8443, HostPort: 443, Protocol: "TCP"}},
	})
}

func TestChartOnOpenShiftWithCertManager(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	all := renderChart(t, "hybrid", "--api-versions=security.openshift.io/v1",
		"--set=certManager.cluster=true,certManager.proxy.dnsNames={example.com},certManager.proxy.issuerRef.name=acme")
	var issued, mounted []string
	for _, o := range all {
		if certificate, ok := o.(*unstructured.Unstructured); ok && certificate.GetKind() == "Certificate" {
			name, _, _ := unstructured.NestedString(certificate.Object, "spec", "secretName")
			issued = append(issued, name)
		}
	}
	pod := findObject[*appsv1.Deployment](t, all, dataPlane).Spec.Template.Spec
	for _, v := range pod.Volumes {
		if v.Secret != nil {
			mounted = append(mounted, v.Secret.SecretName)
		}
	}
	security, s := pod.SecurityContext, loadContainerSettings(t, all, &pod.Containers[0], settings.DataPlane)
	expect(t, map[string][2]any{
		"issued Secrets":  {issued, []string{"sluice-cluster-tls", "sluice-proxy-tls"}},
		"mounted Secrets": {mounted, issued},
		"ssl_cert_watch":  {s.Bool("ssl_cert_watch"), true},
		"IDs":             {[]*int64{security.RunAsUser, security.RunAsGroup, security.FSGroup}, []*int64{nil, nil, nil}},
	})
}

// `helm upgrade --reuse-values` gives the chart the defaults of the installed version, not its own.
func TestChartWithoutNewerDefaults(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	missing := "certManager=null,extraObjects=null,image.digests=null,image.tags=null,networkPolicy.apiServer=null,proxy.streams=null,proxy.http3=null," +
		"dataPlane.kind=null,dataPlane.hostNetwork=null,dataPlane.hostPorts=null,dataPlane.podSecurityContext=null,dataPlane.securityContext=null,"
	checkSettingsMatchServices(t, renderChart(t, "hybrid", "--set", missing+"controller=null"))
	all := renderChart(t, "hybrid",
		"--set", missing+"controller.enabled=true,controller.ingressClass=null,controller.namespaces=null,controller.createClasses=null")
	checkSettingsMatchServices(t, all)
	findObject[*networkingv1.IngressClass](t, all, "sluice")
}
