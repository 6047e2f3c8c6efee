package kubernetes

import (
	"fmt"
	"os"
	"os/exec"
	"path"
	"path/filepath"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/shared/testkit"
)

// tmpVolume returns the only volume that a pod mounts at /tmp, which must be writable.
func tmpVolume(t *testing.T, pod corev1.PodTemplateSpec) corev1.Volume {
	t.Helper()
	volumes := map[string]corev1.Volume{}
	for _, v := range pod.Spec.Volumes {
		if _, repeated := volumes[v.Name]; repeated {
			t.Errorf("two volumes are named %s", v.Name)
		}
		volumes[v.Name] = v
	}
	var mounts []corev1.VolumeMount
	for _, m := range pod.Spec.Containers[0].VolumeMounts {
		if path.Clean(m.MountPath) == "/tmp" {
			mounts = append(mounts, m)
		}
	}
	if len(mounts) != 1 || mounts[0].ReadOnly {
		t.Fatalf("%s mounts %v at /tmp, want one writable volume", pod.Labels[nameLabel], mounts)
	}
	return volumes[mounts[0].Name]
}

func TestEveryPodHasABoundedTmp(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	pods := podTemplates(decodeObjects(t, buildKustomizeBase(t)))
	for name := range installations {
		pods = append(pods, podTemplates(renderChart(t, name, "--set=dataPlane.extraVolumeMounts=null"))...)
	}
	for _, pod := range pods {
		if v := tmpVolume(t, pod); v.EmptyDir == nil || v.EmptyDir.SizeLimit == nil {
			t.Errorf("%s has the volume %v at /tmp, want an emptyDir with a limit", pod.Labels[nameLabel], v)
		}
	}
}

func TestOwnTmpReplacesTheCharts(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for at, want := range map[string]string{"/tmp": "tmp", "/tmp/": "tmp", "/tmp/cache": "sluice-tmp", "/tmp2": "sluice-tmp"} {
		var flags []string
		for _, plane := range []string{"controlPlane", "dataPlane"} {
			flags = append(flags, fmt.Sprintf(
				`--set-json=%s={"extraVolumes": [{"name": "tmp", "emptyDir": {}}], "extraVolumeMounts": [{"name": "tmp", "mountPath": %q}]}`, plane, at))
		}
		for _, installation := range []string{"hybrid", "single"} {
			for _, pod := range podTemplates(renderChart(t, installation, flags...)) {
				if got := tmpVolume(t, pod).Name; got != want {
					t.Errorf("with a mount at %s, %s has the volume %s at /tmp, want %s", at, pod.Labels[nameLabel], got, want)
				}
			}
		}
	}
}

func TestOwnTmpReplacesTheBases(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	const overlay = `resources: [base]
patches:
  - patch: |
      apiVersion: apps/v1
      kind: Deployment
      metadata: {name: sluice-dataplane, namespace: sluice}
      spec:
        template:
          spec:
            containers: [{name: dataplane, volumeMounts: [{name: tmp, mountPath: /tmp}]}]
            volumes: [{name: tmp, emptyDir: {medium: Memory}}]`
	dir := t.TempDir()
	if err := os.CopyFS(filepath.Join(dir, "base"), os.DirFS("base")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "kustomization.yaml"), []byte(overlay), 0o600); err != nil {
		t.Fatal(err)
	}
	out, err := exec.CommandContext(t.Context(), testkit.Program(t, "kubectl"), "kustomize", dir).CombinedOutput()
	if err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if got := tmpVolume(t, findPod(t, decodeObjects(t, out), dataPlane)).Name; got != "tmp" {
		t.Errorf("the volume at /tmp is %s, want the overlay's", got)
	}
}
