package kubernetes

import (
	"fmt"
	"strings"
	"testing"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
)

// upgradeArgs returns the arguments with which helm installs the chart, or changes some of its values.
func (a *apiServer) upgradeArgs(namespace string, flags ...string) []string {
	return append([]string{
		"upgrade", "--install", "sluice", chart, "--reuse-values", "--kubeconfig", a.Kubeconfig, "--create-namespace", "--namespace", namespace,
	}, flags...)
}

// checkAutoscalingKeepsPods checks that neither enabling autoscaling nor a later upgrade changes the number of pods.
func checkAutoscalingKeepsPods(t *testing.T, a *apiServer, serverSide string) {
	t.Helper()
	namespace := "server-side-" + serverSide
	deployments := "/apis/apps/v1/namespaces/" + namespace + "/deployments"
	upgrade := func(values string, want int32) {
		mustRunHelm(t, a.upgradeArgs(namespace, "--server-side="+serverSide, "--set", values)...)
		if got := *listItems[appsv1.Deployment](t, a, deployments+"?fieldSelector=metadata.name="+dataPlane)[0].Spec.Replicas; got != want {
			t.Errorf("%s: %d data planes, want %d", values, got, want)
		}
	}
	upgrade("image.tag=a", 3)
	upgrade("dataPlane.autoscaling.enabled=true", 3)
	upgrade("image.tag=b", 3)
	if err := a.Do(t.Context(), "PATCH", deployments+"/"+dataPlane+"/scale", "spec: {replicas: 7}", nil); err != nil {
		t.Fatal(err)
	}
	upgrade("image.tag=c", 7)
}

// checkClaimIsUnchanged checks that an upgrade makes no change to the claim, which a rollback could not revert.
func checkClaimIsUnchanged(t *testing.T, a *apiServer) {
	t.Helper()
	mustRunHelm(t, a.upgradeArgs("claim")...)
	if notes := mustRunHelm(t, a.upgradeArgs("claim", "--set=store.size=5Gi")...); !strings.Contains(string(notes), "keeps 2Gi") {
		t.Errorf("a new store.size got no warning: %s", notes)
	}
	if _, err := runHelm(t, a.upgradeArgs("claim", "--set=store.storageClass=fast")...); err == nil || !strings.Contains(err.Error(), "store.storageClass") {
		t.Errorf("changing the class: got %v, want an error that names store.storageClass", err)
	}
}

// checkOldPodsKeepWhatTheyNeed checks that Secrets and open ports last as long as the pods that need them.
func checkOldPodsKeepWhatTheyNeed(t *testing.T, a *apiServer) {
	t.Helper()
	const namespace, core = "old-pods", "/api/v1/namespaces/old-pods/"
	mustRunHelm(t, a.upgradeArgs(namespace,
		"--set=mode=ha,store.url=old,controller.enabled=true,controller.createCRDs=false,controller.createClasses=false")...)
	for _, d := range listItems[appsv1.Deployment](t, a, "/apis/apps/v1/namespaces/old-pods/deployments") {
		d.Spec.Template.Name = d.Name
		a.post(t, core+"pods", d.Spec.Template)
	}
	if _, err := runHelm(t, a.upgradeArgs(namespace, "--set=proxy.redirectPort=2443")...); err == nil || !strings.Contains(err.Error(), "proxy.httpTarget") {
		t.Errorf("leading the Service to a port that no pod has: got %v, want an error that names proxy.httpTarget", err)
	}
	upgrade := func(secrets int, oldPorts bool) {
		mustRunHelm(t, a.upgradeArgs(namespace, "--set=store.url=new,controller.gatewayPorts=30000-30100,proxy.redirectPort=2443,proxy.httpTarget=http")...)
		policy := listItems[networkingv1.NetworkPolicy](t, a, "/apis/networking.k8s.io/v1/namespaces/old-pods/networkpolicies")[1]
		expect(t, map[string][2]any{
			"Secrets":           {len(listItems[corev1.Secret](t, a, core+"secrets?labelSelector=app.kubernetes.io/part-of=sluice")), secrets},
			"old Gateway ports": {strings.Contains(fmt.Sprint(&policy.Spec), "19999"), oldPorts},
		})
	}
	upgrade(4, true)
	if err := a.Do(t.Context(), "DELETE", core+"pods", nil, nil); err != nil {
		t.Fatal(err)
	}
	upgrade(3, false)
}
