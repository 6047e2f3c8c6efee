package kubernetes

import (
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/testkit"
)

const chart = "../helm/sluice"

// installations holds the helm flags for each way to install the chart.
var installations = map[string]string{
	"hybrid":    "--set=mode=hybrid",
	"ha":        "--set=mode=ha,store.url=postgres://sluice:secret@db/sluice,controller.enabled=true,controller.webhook.enabled=true,controller.webhook.from[0].ipBlock.cidr=10.0.0.1/32,networkPolicy.apiServer={10.0.0.1/32}",
	"stateless": "--set=mode=stateless,controller.enabled=true,controller.createClasses=false,controller.createCRDs=false,networkPolicy.apiServer={10.0.0.1/32}",
	"single":    "--set=mode=single",
	"dbless":    "--set=mode=single,dataPlane.replicas=2,declarativeConfig=_format_version: '3.0'",
	"edge":      "--values=testdata/edge-values.yaml",
	"custom":    "--values=testdata/custom-values.yaml",
}

// runHelm runs helm without the user's environment, so that it never finds their cluster.
func runHelm(t *testing.T, args ...string) ([]byte, error) {
	t.Helper()
	var stderr strings.Builder
	command := exec.CommandContext(t.Context(), testkit.Program(t, "helm"), args...)
	command.Env, command.Stderr = []string{"HOME=" + t.TempDir()}, &stderr
	out, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%w: %s%s", err, out, stderr.String())
	}
	return out, nil
}

func mustRunHelm(t *testing.T, args ...string) []byte {
	t.Helper()
	out, err := runHelm(t, args...)
	if err != nil {
		t.Fatalf("helm %q: %v", args, err)
	}
	return out
}

func renderChart(t *testing.T, installation string, flags ...string) []runtime.Object {
	t.Helper()
	return decodeObjects(t, mustRunHelm(t, append([]string{"template", "sluice", chart, installations[installation]}, flags...)...))
}

func podTemplates(all []runtime.Object) (pods []corev1.PodTemplateSpec) {
	for _, o := range all {
		switch o := o.(type) {
		case *appsv1.Deployment:
			pods = append(pods, o.Spec.Template)
		case *appsv1.StatefulSet:
			pods = append(pods, o.Spec.Template)
		case *appsv1.DaemonSet:
			pods = append(pods, o.Spec.Template)
		}
	}
	return pods
}

// findPod returns the pod template of a workload of any kind.
func findPod(t *testing.T, all []runtime.Object, name string) corev1.PodTemplateSpec {
	t.Helper()
	pods := podTemplates(all)
	i := slices.IndexFunc(pods, func(p corev1.PodTemplateSpec) bool { return p.Labels[nameLabel] == name })
	if i < 0 {
		t.Fatalf("there is no workload %s", name)
	}
	return pods[i]
}

// environmentOf returns the values of the variables in a workload's spec.
func environmentOf(t *testing.T, all []runtime.Object, name string) map[string]string {
	t.Helper()
	env := map[string]string{}
	for _, e := range findPod(t, all, name).Spec.Containers[0].Env {
		if _, repeated := env[e.Name]; repeated {
			t.Errorf("%s has %s twice, which server-side apply refuses", name, e.Name)
		}
		env[e.Name] = e.Value
	}
	return env
}

// loadContainerSettings loads the settings of the given plane from a container's environment.
func loadContainerSettings(t *testing.T, all []runtime.Object, c *corev1.Container, plane settings.Plane) *settings.Settings {
	t.Helper()
	var environ []string
	for _, source := range c.EnvFrom {
		for name, value := range findObject[*corev1.ConfigMap](t, all, source.ConfigMapRef.Name).Data {
			environ = append(environ, name+"="+value)
		}
	}
	for _, e := range c.Env {
		if e.ValueFrom != nil && e.ValueFrom.FieldRef == nil {
			ref := e.ValueFrom.SecretKeyRef
			if e.Value = string(findObject[*corev1.Secret](t, all, ref.Name).Data[ref.Key]); e.Value == "" {
				t.Errorf("secret %s has no key %s", ref.Name, ref.Key)
			}
		}
		environ = append(environ, e.Name+"="+e.Value)
	}
	s, err := settings.Load(settings.Options{Plane: plane, Environ: environ, Files: []string{}})
	if err != nil {
		t.Fatalf("%s: %v", c.Name, err)
	}
	return s
}

// targetPort returns the container port behind a port of a Service.
func targetPort(t *testing.T, all []runtime.Object, service *corev1.Service, port int) int32 {
	t.Helper()
	for _, pod := range podTemplates(all) {
		for _, p := range pod.Spec.Containers[0].Ports {
			if p.Name == service.Spec.Ports[port].TargetPort.StrVal && labels.SelectorFromSet(service.Spec.Selector).Matches(labels.Set(pod.Labels)) {
				return p.ContainerPort
			}
		}
	}
	t.Fatalf("port %d of service %s leads to no pod", port, service.Name)
	return 0
}

// checkSettingsMatchServices checks that each pod's settings agree with the Services and network policies.
func checkSettingsMatchServices(t *testing.T, all []runtime.Object) {
	t.Helper()
	for _, pod := range podTemplates(all) {
		c := &pod.Spec.Containers[0]
		if image, _, _ := strings.Cut(c.Image, "@"); !strings.HasSuffix(image, ":"+versionFromMakefile(t)) {
			t.Errorf("image %s does not have the Makefile's version", c.Image)
		}

		if c.Name != "dataplane" {
			s := loadContainerSettings(t, all, c, settings.ControlPlane)
			if len(s.Listeners("admin_listen")) > 0 && (!s.Bool("enforce_rbac") || !s.IsSet("admin_gui_url")) {
				t.Errorf("%s: the Admin API lacks enforce_rbac or admin_gui_url", c.Name)
			}
		}
		if c.Name == "controlplane" {
			continue
		}

		s, proxy := loadContainerSettings(t, all, c, settings.DataPlane), findObject[*corev1.Service](t, all, "sluice-proxy")
		checkGracePeriod(t, &pod.Spec, s)
		checkProxyPorts(t, all, &pod, s)
		for i, p := range proxy.Spec.Ports[:2] {
			if want := fmt.Sprintf("%d:%d", p.Port, targetPort(t, all, proxy, i)); !slices.Contains(s.List("port_maps"), want) {
				t.Errorf("port_maps %v lacks %s", s.List("port_maps"), want)
			}
		}

		for _, key := range []string{"cluster_control_plane", "cluster_peers"} {
			if host, port, _ := strings.Cut(s.String(key), ":"); s.IsSet(key) {
				if service := findObject[*corev1.Service](t, all, host); service.Spec.ClusterIP != "None" ||
					fmt.Sprint(targetPort(t, all, service, 0)) != port {
					t.Errorf("%s: %s is not a headless Service for port %s", key, host, port)
				}
			}
		}
	}

	onHost := slices.ContainsFunc(podTemplates(all), func(p corev1.PodTemplateSpec) bool { return p.Spec.HostNetwork })
	for _, o := range all {
		if policy, ok := o.(*networkingv1.NetworkPolicy); ok {
			for _, rule := range policy.Spec.Ingress {
				if port := rule.Ports[0].Port.StrVal; len(rule.From) == 0 && port != "proxy" && (!onHost || port != "cluster" && port != "peer") {
					t.Errorf("policy %s opens %s to all", policy.Name, port)
				}
			}
		}
	}
}

// checkGracePeriod checks that the shutdown timeout for requests equals the pod's termination grace
// period, minus the preStop delay and 10 s to flush logs.
func checkGracePeriod(t *testing.T, pod *corev1.PodSpec, s *settings.Settings) {
	t.Helper()
	want := time.Duration(*pod.TerminationGracePeriodSeconds-10) * time.Second
	if hook := pod.Containers[0].Lifecycle; hook != nil {
		drain, err := settings.ParseDuration(hook.PreStop.Exec.Command[2])
		if err != nil {
			t.Fatal(err)
		}
		want -= drain
	}
	if got := s.Duration("nginx_main_worker_shutdown_timeout"); got != want {
		t.Errorf("nginx_main_worker_shutdown_timeout is %v, want %v", got, want)
	}
}

func TestChartGracePeriod(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for values, want := range map[string]string{
		"dataPlane.terminationGracePeriodSeconds=325":                         "300s",
		"dataPlane.terminationGracePeriodSeconds=60,dataPlane.drainSeconds=0": "50s",
		"dataPlane.drainSeconds=100":                                          "20s",
	} {
		all := decodeObjects(t, mustRunHelm(t, "template", "sluice", chart, "--set", values))
		checkSettingsMatchServices(t, all)
		if got := environmentOf(t, all, dataPlane)["SLUICE_NGINX_MAIN_WORKER_SHUTDOWN_TIMEOUT"]; got != want {
			t.Errorf("%s: the shutdown timeout is %q, want %q", values, got, want)
		}
	}
}

func TestChartModSecurity(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for values, want := range map[string]string{
		"controller.enabled=true":                                  "",
		"controller.enabled=true,controller.nginxModSecurity=true": "on",
	} {
		all := decodeObjects(t, mustRunHelm(t, "template", "sluice", chart, "--set", values))
		if got := environmentOf(t, all, controlPlane)["SLUICE_KUBERNETES_NGINX_MODSECURITY"]; got != want {
			t.Errorf("%s: kubernetes_nginx_modsecurity is %q, want %q", values, got, want)
		}
	}
}

func TestChartSettingsMatchServices(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	checkSettingsMatchServices(t, decodeObjects(t, buildKustomizeBase(t)))
	for name, flag := range installations {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			mustRunHelm(t, "lint", "--strict", chart, flag)
			checkSettingsMatchServices(t, renderChart(t, name))
		})
	}
}

func TestChartModes(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	hybrid := renderChart(t, "hybrid")
	findObject[*corev1.PersistentVolumeClaim](t, hybrid, "state-sluice-controlplane-0")
	findObject[*corev1.Service](t, hybrid, "sluice-peers")
	pair := findObject[*corev1.Secret](t, hybrid, "sluice-cluster").Data
	if _, err := clustertls.Load(clustertls.Shared, pair["tls.crt"], pair["tls.key"], nil); err != nil {
		t.Error(err)
	}
	ha := renderChart(t, "ha")
	control := findObject[*appsv1.Deployment](t, ha, controlPlane).Spec
	if *control.Replicas != 2 || !loadContainerSettings(t, ha, &control.Template.Spec.Containers[0], settings.ControlPlane).IsSet("store_url") {
		t.Error("mode ha does not run two control planes with store_url")
	}
	findObject[*corev1.PersistentVolumeClaim](t, renderChart(t, "single"), "state-sluice-gateway-0")
	dbless := renderChart(t, "dbless")
	gateway := findObject[*appsv1.Deployment](t, dbless, "sluice-gateway").Spec.Template.Spec.Containers[0]
	if !strings.Contains(gateway.Image, "/sluice:") || loadContainerSettings(t, dbless, &gateway, settings.ControlPlane).String("database") != "off" {
		t.Errorf("the DB-less container is %+v", gateway)
	}
}

func TestChartTakesATagForEachPlane(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for values, want := range map[string]string{
		"image.tag=new,image.tags.dataplane=old":    "sluice/controlplane:new sluice/dataplane:old",
		"image.tag=old,image.tags.controlplane=new": "sluice/controlplane:new sluice/dataplane:old",
		"image.tag=new,image.tags.dataplane=":       "sluice/controlplane:new sluice/dataplane:new",
	} {
		all := renderChart(t, "hybrid", "--set", values)
		image := func(name string) string {
			return findPod(t, all, name).Spec.Containers[0].Image
		}
		if got := image("sluice-controlplane") + " " + image("sluice-dataplane"); got != want {
			t.Errorf("%s: the images are %s, want %s", values, got, want)
		}
	}
}

func TestChartValues(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	all := renderChart(t, "custom")
	for _, c := range [][3]string{
		{controlPlane, "SLUICE_PLUGINS", "key-auth,cors,my_auth"},
		{controlPlane, "SLUICE_AUDIT_LOG", "off"},
		{controlPlane, "SLUICE_CLUSTER_NODE_CERT_GRACE", "86400000"},
		{controlPlane, "SLUICE_ADMIN_GUI_URL", "https://ui.example.com"},
		{controlPlane, "SLUICE_LOG_LEVEL", "warn"},
		{dataPlane, "SLUICE_LOG_LEVEL", "debug"},
		{dataPlane, "SLUICE_LUA_PACKAGE_PATH", "/opt/sluice/lua/?.lua;/opt/sluice/lua/?/init.lua;"},
		{dataPlane, "SLUICE_CLUSTER_PEER_LISTEN", ""},
		{dataPlane, "GOMEMLIMIT", "921MiB"},
	} {
		if got := environmentOf(t, all, c[0])[c[1]]; got != c[2] {
			t.Errorf("%s: %s = %q, want %q", c[0], c[1], got, c[2])
		}
	}
	for _, w := range workloads(t, all) {
		if !slices.ContainsFunc(w.pod.Spec.Containers[0].VolumeMounts, func(m corev1.VolumeMount) bool {
			return m.MountPath == "/opt/sluice/lua/kong/plugins/my_auth"
		}) {
			t.Errorf("%s does not mount the Lua plugin", w.name)
		}
	}
}

func TestChartTakesTheAlertURLFromASecret(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for _, mode := range []string{"hybrid", "ha", "single", "dbless"} {
		for _, pod := range podTemplates(renderChart(t, mode, "--set=alerts.existingSecret=chat")) {
			got := ""
			for _, v := range pod.Spec.Containers[0].Env {
				if v.Name == "SLUICE_ALERT_WEBHOOK_URL" {
					got = v.ValueFrom.SecretKeyRef.Name + "/" + v.ValueFrom.SecretKeyRef.Key
				}
			}

			want := "chat/url"
			if pod.Labels[nameLabel] == dataPlane {
				want = ""
			}
			expect(t, map[string][2]any{mode + " " + pod.Labels[nameLabel]: {got, want}})
		}
	}

	for _, w := range workloads(t, renderChart(t, "hybrid", "--set=controlPlane.settings.alert_webhook_url=https://chat.example.com/hooks/key")) {
		if strings.Contains(w.pod.String(), "hooks/key") {
			t.Errorf("%s has the URL in its spec", w.name)
		}
	}
}

func TestChartMountsLuaPlugins(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	items := []corev1.KeyToPath{{Key: "util", Path: "lib/util.lua"}}
	for kind, want := range map[string]corev1.VolumeSource{
		"configMap": {ConfigMap: &corev1.ConfigMapVolumeSource{LocalObjectReference: corev1.LocalObjectReference{Name: "code"}, Items: items}},
		"secret":    {Secret: &corev1.SecretVolumeSource{SecretName: "code", Items: items}},
	} {
		values := fmt.Sprintf(`--set-json=luaPlugins.auth={%q: "code", "items": [{"key": "util", "path": "lib/util.lua"}]}`, kind)
		for _, pod := range podTemplates(renderChart(t, "hybrid", values)) {
			volumes := pod.Spec.Volumes
			expect(t, map[string][2]any{kind: {volumes[len(volumes)-1].VolumeSource, want}})
		}
	}
}

func TestChartRefusesBadValues(t *testing.T) {
	testkit.Integration(t)
	t.Parallel()
	for values, want := range map[string]string{
		"dataPlane.terminationGracePeriodSeconds=25": "more than dataPlane.drainSeconds + 10",
		"mode=both":                        "mode",
		"dataPlane.replica=2":              "replica",
		"proxy.httpPort=70000":             "httpPort",
		"luaPlugins.auth.name=x":           "configMap",
		"mode=stateless":                   "requires controller.enabled",
		"mode=ha":                          "requires store.url",
		"store.existingSecret=db":          "require mode ha",
		"settings.store_url=postgres://db": "store_url is a secret",
		"controlPlane.replicas=2":          "requires mode ha",
		"mode=single,dataPlane.replicas=2": "require declarativeConfig",

		"luaPlugins.auth.configMap=a,luaPlugins.auth.secret=b":                 "luaPlugins",
		"proxy.type=NodePort,proxy.loadBalancerClass=lb":                       "require proxy.type LoadBalancer",
		"proxy.type=ClusterIP,proxy.httpNodePort=30080":                        "requires proxy.type NodePort",
		"proxy.loadBalancerSourceRanges={10.0.0.0/8},dataPlane.hostPorts=true": "would not restrict",
		"proxy.streams[0].port=8007":                                           "containerPort 8007/TCP is used by both status and tcp-8007",
		"proxy.streams[0].port=443,proxy.streams[0].containerPort=9443":        "port 443/TCP is used by both",
		"proxy.streams[0].port=53":                                             "only root can listen on port 53",
		"proxy.streams[0].port=9000,settings.stream_listen=off":                "proxy.streams sets it",
		"dataPlane.hostNetwork=true":                                           "only root can listen on port 80",
		"dataPlane.hostNetwork=true,dataPlane.hostPorts=true":                  "set only one",
		"dataPlane.kind=DaemonSet,dataPlane.replicas=2":                        "cannot be combined",
		"dataPlane.kind=DaemonSet,mode=single":                                 "require declarativeConfig",
		"image.digests.sluice=sha256:" + strings.Repeat("a", 64):               "lacks controlplane",
		"mode=single,image.tags.dataplane=old":                                 "set image.tag instead",
		"certManager.cluster=true,cluster.existingSecret=mine":                 "cannot be combined",
		"certManager.proxy.dnsNames={example.com}":                             "issuerRef.name",
		"networkPolicy.apiServer={10.0.0.1/32}":                                "controller.enabled",
		"controlPlane.settings.kubernetes_controller=on":                       "controller.enabled sets it",
		"settings.proxy_listen=127.0.0.1:8000":                                 "proxy_listen has no listener",
		"settings.status_listen=off":                                           "status_listen has no listener",
		"settings.cluster_listen=127.0.0.1:8005":                               "cluster_listen has no listener",
		"settings.proxy_listen=0.0.0.0:8007":                                   "is used by both status and http",
		"controlPlane.updateStrategy.type=RollingUpdate":                       "must be Recreate",
		"mode=stateless,controller.enabled=true,cluster.peers=false":           "requires cluster.peers",
		"mode=stateless,controller.enabled=true,controller.bindHosts=true":     "with controller.bindHosts",
		"mode=stateless,controller.enabled=true,declarativeConfig=x":           "with declarativeConfig",
		"mode=ha,store.existingSecret=db,store.existingClaim=mine":             "store.existingClaim requires",
		"controller.gatewayPorts=3000-2000":                                    "ascending",
		"controller.enabled=true,proxy.streams[0].port=11211":                  "gatewayPorts includes 11211",
	} {
		t.Run(values, func(t *testing.T) {
			t.Parallel()
			if _, err := runHelm(t, "template", chart, "--set", values); err == nil || !strings.Contains(err.Error(), want) {
				t.Errorf("got %v, want an error with %q", err, want)
			}
		})
	}
}
