package kubernetes

import (
	"errors"
	"maps"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	networkingv1 "k8s.io/api/networking/v1"
	rbacv1 "k8s.io/api/rbac/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/sluice-gateway/sluice/scripts/e2e/kube"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// grants returns the rules of all roles as a set of "NAMESPACE VERB RESOURCE". The namespace of a
// ClusterRole is "*". It leaves out updates of a status.
func grants(all []runtime.Object) map[string]bool {
	out := map[string]bool{}
	add := func(namespace string, rules []rbacv1.PolicyRule) {
		for _, rule := range rules {
			for _, resource := range rule.Resources {
				for _, verb := range rule.Verbs {
					if verb != "update" || !strings.HasSuffix(resource, "/status") {
						out[namespace+" "+verb+" "+resource] = true
					}
				}
			}
		}
	}
	for _, o := range all {
		switch o := o.(type) {
		case *rbacv1.ClusterRole:
			add("*", o.Rules)
		case *rbacv1.Role:
			add(o.Namespace, o.Rules)
		}
	}
	return out
}

// The roles allow reading exactly the kinds that the controller watches, where it watches them, and listing foreign policies.
func TestControllerRBAC(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()

	// The package is internal to the control plane, so it cannot be imported.
	source, err := os.ReadFile("../../controlplane/internal/kubernetes/kinds/kinds.go")
	if err != nil {
		t.Fatal(err)
	}

	for watched, values := range map[string]string{"*": "controller.enabled=true", "shop": "controller.enabled=true,controller.namespaces={shop}"} {
		want := map[string]bool{}
		allow := func(namespace, verbs, resources string) {
			for verb := range strings.FieldsSeq(verbs) {
				for resource := range strings.FieldsSeq(resources) {
					want[namespace+" "+verb+" "+resource] = true
				}
			}
		}

		for _, kind := range regexp.MustCompile(`(?s)WithResource\("(\w+)"\)(.*?)\}\)`).FindAllStringSubmatch(string(source), -1) {
			if strings.Contains(kind[2], "ClusterScoped") {
				allow("*", "get list watch", kind[1])
			} else {
				allow(watched, "get list watch", kind[1])
			}
		}

		allow("gateway", "get list watch create update patch delete", "services")
		allow(watched, "create patch", "events")
		if watched != "*" {
			allow("default", "create patch", "events")
		}

		got := grants(renderChart(t, "hybrid", "--namespace=gateway", "--set", values))
		allow(watched, "list", `securitypolicies backendtrafficpolicies clienttrafficpolicies envoyextensionpolicies envoypatchpolicies
			trafficpolicies httplistenerpolicies listenerpolicies backendconfigpolicies xbackendtrafficpolicies clientsettingspolicies
			observabilitypolicies ratelimitpolicies snippetspolicies upstreamsettingspolicies authpolicies gcpbackendpolicies
			gcpgatewaypolicies authorizationpolicies requestauthentications`)
		if diff := cmp.Diff(slices.Sorted(maps.Keys(want)), slices.Sorted(maps.Keys(got))); diff != "" {
			t.Errorf("%s (-want +got):\n%s", values, diff)
		}
	}
}

func TestControllerInEachMode(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()

	for installation, name := range map[string]string{"hybrid": controlPlane, "ha": controlPlane, "single": "sluice-gateway"} {
		all := renderChart(t, installation, "--set=controller.enabled=true", "--api-versions=gateway.networking.k8s.io/v1/GatewayClass")
		checkSettingsMatchServices(t, all)
		findObject[*networkingv1.IngressClass](t, all, "sluice")
		findObject[*unstructured.Unstructured](t, all, "sluice") // the GatewayClass
		if subjects := findObject[*rbacv1.ClusterRoleBinding](t, all, "default:sluice").Subjects; len(subjects) != 1 || subjects[0].Name != name {
			t.Errorf("%s: the role is bound to %v", installation, subjects)
		}
		if env := environmentOf(t, all, name); env["SLUICE_KUBERNETES_CONTROLLER"] != "on" || env["SLUICE_KUBERNETES_PROXY_SERVICE"] != "default/sluice-proxy" {
			t.Errorf("%s: the settings are %v", installation, env)
		}

		for _, pod := range podTemplates(all) {
			account := pod.Spec.ServiceAccountName
			if *pod.Spec.AutomountServiceAccountToken != (account == name) {
				t.Errorf("%s: %s gets a token: %v", installation, account, account != name)
			}

			policy := findObject[*networkingv1.NetworkPolicy](t, all, account).Spec
			if (len(policy.Egress) > 0) != (installation == "ha" && account == name) {
				t.Errorf("%s: the egress rules of %s are %v", installation, account, policy.Egress)
			}
			opensGateways := slices.ContainsFunc(policy.Ingress[0].Ports, func(p networkingv1.NetworkPolicyPort) bool {
				return p.Port.IntVal == 10000 && p.EndPort != nil && *p.EndPort == 19999
			})
			if opensGateways != (account != controlPlane) {
				t.Errorf("%s: the policy of %s opens the Gateway ports: %v", installation, account, opensGateways)
			}
		}
	}

	if got := grants(renderChart(t, "hybrid")); len(got) > 0 {
		t.Errorf("without the controller the chart grants %v", got)
	}
}

// checkCRDLifecycle turns the controller on in an existing release, beside a CRD and a class that
// another owner installed, and uninstalls it again.
func checkCRDLifecycle(t *testing.T, a *apiServer) {
	t.Helper()
	const crds = "/apis/apiextensions.k8s.io/v1/customresourcedefinitions"
	foreign, err := os.ReadFile(chart + "/files/crds/kongconsumers.yaml")
	resources, readErr := os.ReadFile("testdata/kong-resources.yaml")
	if err := errors.Join(err, readErr); err != nil {
		t.Fatal(err)
	}
	a.post(t, crds, foreign)
	a.post(t, "/apis/networking.k8s.io/v1/ingressclasses", "{metadata: {name: kong}, spec: {controller: ingress-controllers.konghq.com/kong}}")
	release := []string{"--kubeconfig", a.Kubeconfig, "--namespace=default", "crds"}
	mustRunHelm(t, slices.Concat([]string{"install"}, release, []string{chart, "--set=mode=single,proxy.type=ClusterIP"})...)
	mustRunHelm(t, slices.Concat([]string{"upgrade"}, release,
		[]string{chart, "--reuse-values", "--set=controller.enabled=true,controller.ingressClass=kong"})...)
	if err := a.Apply(t.Context(), string(resources)); err != nil {
		t.Fatal(err)
	}
	for _, fields := range []string{"config: {}", "plugin: cors, confg: {}", "plugin: cors, config: {}, configFrom: {secretKeyRef: {name: a, key: b}}"} {
		if a.Apply(t.Context(), "{apiVersion: configuration.konghq.com/v1, kind: KongPlugin, metadata: {name: bad}, "+fields+"}") == nil {
			t.Errorf("a KongPlugin with %s was accepted", fields)
		}
	}
	mustRunHelm(t, append([]string{"uninstall"}, release...)...)

	var owned []string
	for _, crd := range listItems[metav1.PartialObjectMetadata](t, a, crds+"?labelSelector=app.kubernetes.io/part-of=sluice") {
		owned = append(owned, strings.TrimSuffix(crd.GetName(), ".configuration.konghq.com"))
	}
	if want := []string{
		"kongclusterplugins", "kongconsumergroups", "kongplugins", "kongupstreampolicies", "kongvaults", "tcpingresses", "udpingresses",
	}; !slices.Equal(owned, want) {
		t.Errorf("the chart's CRDs after the uninstall are %v, want %v", owned, want)
	}
	for _, path := range []string{
		"configuration.konghq.com/v1/kongplugins",
		"configuration.konghq.com/v1/kongconsumers",
		"networking.k8s.io/v1/ingressclasses",
	} {
		listItems[any](t, a, "/apis/"+path)
	}
	if err := a.Get(t.Context(), "/apis/rbac.authorization.k8s.io/v1/clusterroles/default:crds-sluice", nil); !errors.Is(err, kube.ErrNotFound) {
		t.Errorf("the ClusterRole after the uninstall: %v", err)
	}
}
