package e2e

import (
	"os"
	"path/filepath"
	"slices"
	"testing"
)

const (
	currentChart = "../../deploy/helm/sluice"
	helmRollback = "helm rollback sluice"

	// Values with which new pods cannot start.
	badSetting    = "dataPlane.settings.trusted_ips=10.0.0.0/33"
	missingSecret = "controlPlane.extraEnv[0].name=A,controlPlane.extraEnv[0].valueFrom.secretKeyRef.name=missing,controlPlane.extraEnv[0].valueFrom.secretKeyRef.key=a"
)

// upgrade installs or upgrades the release, and checks that it works.
func (r *chartRelease) upgrade(chart, flags string) {
	r.t.Helper()
	r.run("helm upgrade --install sluice %s --wait --timeout=90s %s", chart, flags)
	r.awaitRollout()
	r.checkControlPlane()
}

// failUpgrade upgrades with bad values, checks that an old pod can be replaced, and runs the command undo.
func (r *chartRelease) failUpgrade(values, undo string) {
	r.t.Helper()
	old := r.pods().proxies
	r.run("helm upgrade sluice %s --reuse-values --set '%s'", currentChart, values)
	r.awaitPods("a broken pod", func(p releasePods) bool { return len(p.broken) > 0 })
	r.run("kubectl delete pod --wait=false %s", old[0])
	r.awaitPods("the old pod's replacement", func(p releasePods) bool { return len(p.proxies) == len(old) && !slices.Contains(p.proxies, old[0]) })
	r.run("%s", undo)
	r.awaitRollout()
}

// checkUndone installs a chart, and checks the law for each of the bad values: no request fails during the
// upgrade, the loss of an old pod and the rollback, and the control plane works afterwards.
func (r *chartRelease) checkUndone(chart, flags string, badValues ...string) {
	r.t.Helper()
	r.upgrade(chart, flags)
	defer r.startTraffic()()
	for _, values := range badValues {
		r.failUpgrade(values, helmRollback)
		r.checkControlPlane()
	}
}

func TestFailedChartUpgradeIsUndone(t *testing.T) {
	t.Parallel()
	withChartRelease(t, func(r *chartRelease) { r.checkUndone(currentChart, "", badSetting, missingSecret) })
}

// releasedCharts returns the folder that has each release's sources, or skips the test.
func releasedCharts(t *testing.T) string {
	t.Helper()
	dir := os.Getenv("RELEASED_CHARTS")
	if dir == "" {
		t.Skip("make chart-upgrade-test runs it")
	}
	return dir
}

// chartScenarios returns a function that runs a subtest in a cluster of its own.
func chartScenarios(t *testing.T) func(name string, test func(r *chartRelease)) {
	return func(name string, test func(r *chartRelease)) {
		t.Run(name, func(t *testing.T) { withChartRelease(t, test) })
	}
}

func TestChartUpgrades(t *testing.T) {
	releasedCharts(t)
	scenario := chartScenarios(t)

	scenario("values", func(r *chartRelease) {
		r.checkUndone(currentChart, "--set controller.enabled=true,dataPlane.settings.request_debug_token=secret",
			"settings.log_level=loud,cluster.peers=false",
			"dataPlane.settings.cache_encryption_key=short",
			"cluster.existingSecret=missing",
			"luaPlugins.mine.configMap=missing",
			"declarativeConfig=nonsense",
			"store.existingClaim=missing,store.size=3Gi",
			"mode=ha,store.url=nonsense",
			"settings.proxy_listen=0.0.0.0:9000 nonsense",
			"dataPlane.autoscaling.enabled=true,"+badSetting)
	})

	scenario("kubectl", func(r *chartRelease) {
		r.upgrade(currentChart, "--set dataPlane.settings.request_debug_token=secret")
		defer r.startTraffic()()
		r.failUpgrade(missingSecret+",dataPlane.settings.cache_encryption_key=short", "kubectl rollout undo deployments")
		r.checkControlPlane()
		r.run(helmRollback)
	})

	scenario("listeners", func(r *chartRelease) {
		r.upgrade(currentChart, "")
		defer r.startTraffic()()
		r.upgrade(
			currentChart,
			"--set=settings.{proxy_listen=0.0.0.0:9000,admin_listen=0.0.0.0:9001,cluster_listen=0.0.0.0:9005,status_listen=0.0.0.0:9007,cluster_peer_listen=0.0.0.0:9008}",
		)
	})

	scenario("reinstall", func(r *chartRelease) {
		r.upgrade(currentChart, "--set dataPlane.drainSeconds=0")
		r.must(r.cluster.UninstallChart(r.t.Context()))
		r.upgrade(currentChart, "")
	})
}

// TestChartUpgradesFromReleases runs the current binaries in all pods, also in those of a released chart.
func TestChartUpgradesFromReleases(t *testing.T) {
	dir := releasedCharts(t)
	releases, err := os.ReadDir(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, release := range releases {
		t.Run(release.Name(), func(t *testing.T) { checkUpgradesFrom(t, filepath.Join(dir, release.Name(), "deploy/helm/sluice")) })
	}
}

func checkUpgradesFrom(t *testing.T, released string) {
	scenario := chartScenarios(t)

	scenario("dbless", func(r *chartRelease) {
		const config = `{"_format_version": "3.0", "routes": [{"paths": ["/"], "protocols": ["http"]}], "plugins": [{"name": "request-termination", "config": {"status_code": 200}}]}`
		r.run("helm install sluice %s --wait --set mode=single,dataPlane.replicas=2 --set-literal 'declarativeConfig=%s'", released, config)
		defer r.startTraffic()()
		r.failUpgrade("declarativeConfig=nonsense", helmRollback)
		r.run("helm upgrade sluice %s", currentChart)
		r.awaitRollout()
		r.failUpgrade("declarativeConfig=nonsense", helmRollback)
	})

	scenario("released", func(r *chartRelease) {
		r.checkUndone(released, "--set controller.enabled=true", badSetting+","+missingSecret)
		defer r.startTraffic()()
		r.checkUndone(currentChart, "--reuse-values", missingSecret)
		r.run(helmRollback + " 1")
		r.awaitRollout()
		r.checkControlPlane()
	})

	scenario("control plane first", func(r *chartRelease) {
		const wantTags = `test "$(kubectl get deployments,statefulsets -o jsonpath='{..containers[*].image}' | xargs -n1 basename | sort | xargs)" = %q`
		r.upgrade(released, "--set-string image.tag=old")
		defer r.startTraffic()()
		r.upgrade(currentChart, "--reuse-values --set-string image.tag=new,image.tags.dataplane=old")
		r.run(wantTags, "controlplane:new dataplane:old")
		r.upgrade(currentChart, "--reuse-values --set-string image.tags.dataplane=")
		r.run(wantTags, "controlplane:new dataplane:new")
	})

	scenario("single", func(r *chartRelease) {
		for _, chart := range []string{released, currentChart, released} {
			r.upgrade(chart, "--set mode=single,dataPlane.drainSeconds=1")
		}
	})

	scenario("template", func(r *chartRelease) {
		r.run("helm template secrets %s --set fullnameOverride=sluice --show-only templates/secrets.yaml | kubectl create -f -", released)
		const prune = `helm template sluice %s --set admin.existingSecret=sluice-admin,cluster.existingSecret=sluice-cluster |
			kubectl apply -f - --prune -l app.kubernetes.io/instance=sluice`
		apply := func(command, chart string) {
			r.run(command, chart)
			r.awaitRollout()
			r.checkControlPlane()
		}

		apply(prune, released)
		defer r.startTraffic()()
		apply(prune, currentChart+" --set store.pruneGuard=true")
		// If the API server refuses to prune the claim, do what its error says.
		apply("revert() { "+prune+"; }; revert 2>~/error || { $(grep -o 'kubectl -n .*' ~/error); revert; }", released)
	})

	scenario("kustomize", func(r *chartRelease) {
		const base = "../../deploy/kubernetes/base"
		r.run("helm template sluice %s --show-only templates/secrets.yaml | kubectl create -f -", released)
		r.run("kubectl apply -k %s/../../kubernetes/base", released)
		r.awaitRollout()
		r.run("kubectl apply -k %s", base)
		r.awaitRollout()

		r.run("cp -r %s ~/bad; sed -i s/LOG_FORMAT=json/LOG_FORMAT=nonsense/ ~/bad/kustomization.yaml; kubectl apply -k ~/bad", base)
		r.awaitPods("a broken pod of each plane", func(p releasePods) bool { return len(p.broken) == 2 })
		r.run("kubectl delete pod --wait=false %s", r.pods().proxies[0])
		// kubectl would wait forever if the StatefulSet recreated the pod before its watch began.
		r.run("kubectl rollout undo deployments,statefulsets; kubectl delete pod --wait=false sluice-controlplane-0")
		r.awaitRollout()
	})
}
