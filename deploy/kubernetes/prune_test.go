package kubernetes

import (
	"bytes"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/sluice-gateway/sluice/scripts/e2e/kube"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const storeClaim = "state-sluice-controlplane-0"

// kubectl runs kubectl in a namespace, and returns its output.
func (a *apiServer) kubectl(t *testing.T, namespace string, input []byte, args string) (string, error) {
	t.Helper()
	command := exec.CommandContext(t.Context(), testkit.Program(t, "kubectl"), strings.Fields(args+" --namespace="+namespace)...)
	command.Env = append(os.Environ(), "HOME="+t.TempDir(), "KUBECONFIG="+a.Kubeconfig, "KUBECTL_APPLYSET=true")
	command.Stdin = bytes.NewReader(input)
	out, err := command.CombinedOutput()
	return string(out), err
}

// appliedRelease is an installation that `helm template | kubectl apply --prune` manages.
type appliedRelease struct {
	t                *testing.T
	api              *apiServer
	namespace, flags string
}

func (r appliedRelease) kubectl(args string) (string, error) {
	r.t.Helper()
	return r.api.kubectl(r.t, r.namespace, nil, args)
}

// apply applies a chart. If kubectl is refused, the command in its error must let it finish.
func (r appliedRelease) apply(source, values string) {
	r.t.Helper()
	if source == chart {
		values += ",store.pruneGuard=true"
	}
	manifests := mustRunHelm(r.t, "template", "sluice", source, "--namespace", r.namespace, "--set", values)
	args := "apply --filename=- --validate=false --prune " + r.flags
	out, err := r.api.kubectl(r.t, r.namespace, manifests, args)
	if _, remedy, refused := strings.Cut(out, "kubectl -n "+r.namespace+" "); refused {
		r.must(r.kubectl(remedy))
		out, err = r.api.kubectl(r.t, r.namespace, manifests, args)
	}
	r.must(out, err)
}

func (r appliedRelease) must(out string, err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatalf("%v: %s", err, out)
	}
}

// awaitPolicy waits until the API server refuses to delete the claim, or allows it.
func (r appliedRelease) awaitPolicy(refuses bool) {
	r.t.Helper()
	testkit.WaitFor(r.t, "the API server to reload its policies", func() bool {
		_, err := r.kubectl("delete --dry-run=server pvc/" + storeClaim)
		return (err != nil) == refuses
	})
}

// checkRevert applies this chart with a store, and then another chart or mode. The claim must survive.
func (r appliedRelease) checkRevert(source, values string) {
	r.t.Helper()
	r.apply(chart, "mode=hybrid")
	r.awaitPolicy(true)
	r.apply(source, values)
	r.api.checkClaimExists(r.t, r.namespace, source+" with "+values)
}

func (a *apiServer) checkClaimExists(t *testing.T, namespace, after string) {
	t.Helper()
	var claim corev1.PersistentVolumeClaim
	err := a.Get(t.Context(), "/api/v1/namespaces/"+namespace+"/persistentvolumeclaims/"+storeClaim, &claim)
	if err != nil || claim.DeletionTimestamp != nil {
		t.Fatalf("the claim is deleted after %s: %v", after, err)
	}
}

// releasedCharts returns the charts in the folder RELEASED_CHARTS, which make chart-upgrade-test sets.
func releasedCharts() []string {
	dir := os.Getenv("RELEASED_CHARTS")
	if dir == "" {
		return nil
	}
	charts, _ := filepath.Glob(dir + "/*/deploy/helm/sluice") // the pattern is valid
	return charts
}

// No change of chart or mode lets kubectl prune the store.
func TestPruningKeepsTheStore(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	a := &apiServer{kube.StartForTest(t, kube.Options{})}
	ways := []string{"--selector=app.kubernetes.io/instance=sluice"}
	if len(releasedCharts()) > 0 { // the long run
		ways = append(ways, "--selector=app.kubernetes.io/part-of=sluice", "--all", "--applyset=sluice")
	}
	for i, flags := range ways {
		t.Run(flags, func(t *testing.T) {
			r := appliedRelease{t: t, api: a, namespace: fmt.Sprint("prune-", i), flags: flags}
			a.post(t, "/api/v1/namespaces", "metadata: {name: "+r.namespace+"}")
			for _, source := range releasedCharts() {
				if flags == "--applyset=sluice" { // prunes the policy too, which these charts lack
					break
				}
				r.apply(source, "mode=hybrid")
				r.checkRevert(source, "mode=hybrid")
			}
			r.checkRevert(chart, "mode=stateless,controller.enabled=true,controller.createCRDs=false")
			r.checkRevert(chart, "mode=single")
			r.checkRevert(chart, "store.existingClaim="+storeClaim)
			r.must(r.kubectl("annotate pvc/" + storeClaim + " kubectl.kubernetes.io/last-applied-configuration-"))
			r.must(r.kubectl("delete --wait=false pvc/" + storeClaim)) // an operator still can
		})
	}
}

func TestPruneGuardIsOptIn(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for name, values := range installations {
		for flag, want := range map[string]bool{"": false, "--set=store.pruneGuard=null": false, "--set=store.pruneGuard=true": true} {
			manifests := mustRunHelm(t, append([]string{"template", "sluice", chart, values}, strings.Fields(flag)...)...)
			if got := bytes.Contains(manifests, []byte("kind: ValidatingAdmissionPolicy")); got != want {
				t.Errorf("%s %s: has a policy = %t, want %t", name, flag, got, want)
			}
		}
	}
}

// With the controller, 0.7.0 printed the policy by default. It guards the claim after an upgrade, until the
// manual's command removes it.
func TestLeftoverPolicyKeepsTheStore(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	a := &apiServer{kube.StartForTest(t, kube.Options{})}
	r := appliedRelease{t: t, api: a, namespace: "default", flags: "--selector=app.kubernetes.io/instance=sluice"}
	const values = "controller.enabled=true,controller.createCRDs=false"
	r.apply(chart, values)
	r.awaitPolicy(true)
	manifests := mustRunHelm(t, "template", "sluice", chart, "--namespace", r.namespace, "--set", values)
	r.must(a.kubectl(t, r.namespace, manifests, "apply --filename=- --validate=false --prune "+r.flags))
	const policy = "validatingadmissionpolicybinding,validatingadmissionpolicy sluice-store.default"
	r.must(r.kubectl("get " + policy))
	a.checkClaimExists(t, r.namespace, "the upgrade")

	r.must(r.kubectl("delete " + policy))
	r.awaitPolicy(false)
	r.must(a.kubectl(t, r.namespace, manifests, "apply --filename=- --validate=false --prune "+r.flags))
	r.must(a.kubectl(t, r.namespace, manifests, "delete --filename=- --wait=false"))
}

// Helm installs no policy, and its upgrades and rollbacks keep the claim that a release owns.
func TestHelmKeepsTheStore(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	a := &apiServer{kube.StartForTest(t, kube.Options{})}
	for i, source := range append(releasedCharts(), chart) {
		namespace := fmt.Sprint("helm-", i)
		for _, args := range [][]string{
			{"install", "sluice", chart, "--create-namespace", "--set=store.pruneGuard=true"},
			{"test", "sluice"},
			{"upgrade", "sluice", source, "--reset-values"},
			{"upgrade", "sluice", chart, "--set=mode=single"},
			{"rollback", "sluice", "2"},
			{"upgrade", "sluice", chart, "--set=mode=ha,store.url=postgres://db"},
			{"rollback", "sluice", "1"},
			{"uninstall", "sluice"},
		} {
			mustRunHelm(t, append(args, "--kubeconfig", a.Kubeconfig, "--namespace", namespace)...)
			a.checkClaimExists(t, namespace, fmt.Sprint(args))
		}
	}
	if out, err := a.kubectl(t, "default", nil, "get validatingadmissionpolicies --output=name"); err != nil || out != "" {
		t.Errorf("the policies are %q, %v; want none", out, err)
	}
}
