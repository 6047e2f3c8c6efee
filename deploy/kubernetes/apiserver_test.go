package kubernetes

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/sluice-gateway/sluice/scripts/e2e/kube"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

// apiServer validates and stores objects, but runs no pods.
type apiServer struct{ *kube.Cluster }

func writeFile(t *testing.T, dir, name string, text []byte) string {
	t.Helper()
	path := filepath.Join(dir, name)
	if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(path, text, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func (a *apiServer) post(t *testing.T, path string, body any) {
	t.Helper()
	if err := a.Do(t.Context(), "POST", path, body, nil); err != nil {
		t.Fatal(err)
	}
}

func listItems[T any](t *testing.T, a *apiServer, path string) []T {
	t.Helper()
	var list struct{ Items []T }
	if err := a.Get(t.Context(), path, &list); err != nil || len(list.Items) == 0 {
		t.Fatalf("%s has no items: %v", path, err)
	}
	return list.Items
}

// admitPods creates one pod from each workload's template, because Pod Security admission checks only
// pods, not templates.
func (a *apiServer) admitPods(t *testing.T, namespace string, all []runtime.Object) {
	t.Helper()
	for _, template := range podTemplates(all) {
		pod := corev1.Pod{ObjectMeta: metav1.ObjectMeta{GenerateName: "pod-"}, Spec: template.Spec}
		if len(pod.Spec.Volumes) < len(pod.Spec.Containers[0].VolumeMounts) { // add the volume that a StatefulSet would create from its claim template
			pod.Spec.Volumes = append(pod.Spec.Volumes, corev1.Volume{Name: pod.Spec.Containers[0].VolumeMounts[0].Name})
		}
		a.post(t, "/api/v1/namespaces/"+namespace+"/pods", pod)
	}
}

func TestInstallOnAPIServer(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	testkit.Program(t, "helm")

	a := &apiServer{kube.StartForTest(t, kube.Options{})}
	crd, err := os.ReadFile("testdata/servicemonitor-crd.yaml")
	if err != nil {
		t.Fatal(err)
	}
	a.post(t, "/apis/apiextensions.k8s.io/v1/customresourcedefinitions", crd)

	checkCRDLifecycle(t, a)

	t.Run("upgrades", func(t *testing.T) {
		t.Parallel()
		checkAutoscalingKeepsPods(t, a, "true")
		checkAutoscalingKeepsPods(t, a, "false")
		checkClaimIsUnchanged(t, a)
		checkOldPodsKeepWhatTheyNeed(t, a)
	})

	t.Run("kustomize", func(t *testing.T) {
		t.Parallel()
		dir := t.TempDir()
		writeFile(t, dir, "Chart.yaml", []byte("apiVersion: v2\nname: base\nversion: 1.0.0\n"))
		writeFile(t, dir, "templates/base.yaml", buildKustomizeBase(t))
		mustRunHelm(t, "install", "base", dir, "--kubeconfig", a.Kubeconfig, "--namespace=kube-system")
		a.admitPods(t, "sluice", decodeObjects(t, buildKustomizeBase(t)))
	})

	for name, flag := range installations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			level := "restricted"
			if name == "edge" { // uses the node's network
				level = "privileged"
			}
			a.post(t, "/api/v1/namespaces", "metadata: {name: "+name+", labels: {pod-security.kubernetes.io/enforce: "+level+"}}")
			core := "/api/v1/namespaces/" + name

			install := func(values string) (secrets string) {
				mustRunHelm(t, "upgrade", "--install", "sluice", chart, "--kubeconfig", a.Kubeconfig, "--namespace", name, flag, "--set", values)
				return fmt.Sprint(listItems[struct{ Data map[string]string }](t, a, core+"/secrets?labelSelector=app.kubernetes.io/part-of=sluice"))
			}
			if install("image.tag=old") != install("serviceMonitor.enabled=true,serviceMonitor.labels.release=prometheus") {
				t.Error("the upgrade changed a generated secret")
			}

			all := renderChart(t, name)
			a.admitPods(t, name, all)

			type monitor struct {
				Spec struct {
					Selector  metav1.LabelSelector
					Endpoints []struct{ Port string }
				}
			}
			for _, m := range listItems[monitor](t, a, "/apis/monitoring.coreos.com/v1/namespaces/"+name+"/servicemonitors?labelSelector=release=prometheus") {
				services := listItems[corev1.Service](t, a, core+"/services?labelSelector="+labels.FormatLabels(m.Spec.Selector.MatchLabels))
				if ports := services[0].Spec.Ports; len(services) != 1 || ports[len(ports)-1].Name != m.Spec.Endpoints[0].Port {
					t.Errorf("%+v selects %d Services, the first with %v", m, len(services), ports)
				}
			}
		})
	}
}
