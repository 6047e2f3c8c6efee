package cli

import (
	"os"
	"strings"
	"testing"
)

func TestMigrateKubernetesManifests(t *testing.T) {
	prefix := t.TempDir()
	check := func(flags string, want ...string) error {
		t.Helper()
		var out strings.Builder
		err := run(&out, append([]string{"migrate", "--kubernetes", "--prefix", prefix}, strings.Fields(flags)...)...)
		for _, text := range want {
			if !strings.Contains(out.String(), text) || strings.Contains(out.String(), "hunter2") {
				t.Fatalf("%s: want %q and no secret in (%v):\n%s", flags, text, err, &out)
			}
		}
		return err
	}

	err := check("--ingress_class kong --from testdata/manifests --all",
		"served: Ingress default/good", "served: KongPlugin default/auth", "served: Gateway default/edge", "served: HTTPRoute default/good",
		"skipped: Ingress default/foreign", "incomplete: HTTPRoute default/elsewhere", "different: Ingress default/ignored", "fix: remove it",
		"refused: Ingress default/typo", "refused: Ingress old", "refused: KongCustomEntity custom", "document 5 is not valid",
		"Deployment.apps 1", "Files without manifests: testdata/manifests/values.yaml")
	if err == nil || !strings.Contains(err.Error(), "fix the refused") {
		t.Errorf("got %v, want a refusal", err)
	}

	if err := check("--ingress_class kong --from testdata/manifests/app.yaml --json", `"counts":{"incomplete":2,"served":4,"skipped":1}`); err != nil {
		t.Error(err)
	}
	if err := check("--ingress_class nginx --from testdata/location.yaml", "different: Ingress default/static", "location /static has no backend"); err != nil {
		t.Error(err)
	}
	if err := check("--ingress_class nginx --from testdata/location.yaml", "Warning: found no Deployment or DaemonSet"); err != nil {
		t.Error(err)
	}

	noController := "--ingress_class nginx --from testdata/location.yaml --values " + prefix + "/values.yaml"
	for _, flags := range []string{noController, "--from testdata/absent", "--from testdata/manifests/app.yaml --kubernetes_namespaces other"} {
		if err := check(flags); err == nil || strings.Contains(err.Error(), "fix the refused") {
			t.Errorf("%s: got %v, want a failure", flags, err)
		}
	}

	if files, _ := os.ReadDir(prefix); len(files) > 0 {
		t.Errorf("the check wrote %v", files)
	}
}
