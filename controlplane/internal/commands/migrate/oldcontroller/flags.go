package oldcontroller

import (
	"cmp"
	"strconv"
)

const annotationPrefix = "nginx.ingress.kubernetes.io"

// objectFlags maps the flags that name an object to their settings.
var objectFlags = map[string]string{
	"configmap":               "kubernetes_nginx_configmap",
	"default-backend-service": "kubernetes_default_backend",
	"default-ssl-certificate": "kubernetes_default_certificate",
	"tcp-services-configmap":  "kubernetes_tcp_services",
	"udp-services-configmap":  "kubernetes_udp_services",
}

// settingValues maps the controller's settings to the Helm values that set them.
var settingValues = map[string]string{
	"geoip_database":                   "settings.geoip_database",
	"kubernetes_annotations":           "controller.annotations",
	"kubernetes_bind_hosts":            "controller.bindHosts",
	"kubernetes_class_aliases":         "controller.classAliases",
	"kubernetes_cluster_domain":        "controlPlane.settings.kubernetes_cluster_domain",
	"kubernetes_default_backend":       "controller.defaultBackend",
	"kubernetes_default_certificate":   "controller.defaultCertificate",
	"kubernetes_namespaces":            "controller.namespaces",
	"kubernetes_nginx_configmap":       "controller.nginxConfigMap",
	"kubernetes_nginx_health_path":     "controlPlane.settings.kubernetes_nginx_health_path",
	"kubernetes_nginx_modsecurity":     "controller.nginxModSecurity",
	"kubernetes_nginx_ssl_passthrough": "controlPlane.settings.kubernetes_nginx_ssl_passthrough",
	"kubernetes_nginx_real_ip":         "controller.nginxRealIP",
	"kubernetes_status_addresses":      "controller.statusAddresses",
	"kubernetes_tcp_services":          "controller.tcpServices",
	"kubernetes_trusted_namespaces":    "controller.trustedNamespaces",
	"kubernetes_udp_services":          "controller.udpServices",
	"kubernetes_without_class":         "controller.withoutClass",
}

// harmlessFlags concern only the controller's own process, refine a flag that is reported, or are always on.
const harmlessFlags = `certificate-authority sync-period sync-rate-limit profiling profiler-port profiler-address
	health-check-timeout healthz-port healthz-host election-id election-ttl disable-leader-election update-status-on-shutdown
	status-update-interval report-node-internal-ip-address version enable-annotation-validation deep-inspect disable-full-test
	validating-webhook-certificate validating-webhook-key metrics-per-host metrics-per-undefined-host report-status-classes time-buckets
	length-buckets size-buckets bucket-factor max-buckets exclude-socket-metrics monitor-max-batch-size
	ssl-passthrough-proxy-port default-server-port status-port stream-port internal-logger-address post-shutdown-grace-period
	dynamic-configuration-retries disable-sync-events maxmind-edition-ids maxmind-retries-count maxmind-retries-timeout http-port https-port
	v vmodule logtostderr alsologtostderr stderrthreshold log_dir log_file log_file_max_size log_backtrace_at add_dir_header one_output
	skip_headers skip_log_headers`

// differentFlags tells what happens instead, unless the flag is empty or false.
var differentFlags = map[string]string{
	"apiserver-host":                "Sluice watches the cluster that it runs in, unless the setting kubeconfig names another",
	"kubeconfig":                    "Sluice watches the cluster that it runs in, unless the setting kubeconfig names another",
	"disable-catch-all":             "Sluice serves Ingresses with spec.defaultBackend",
	"disable-svc-external-name":     "Sluice serves Services of type ExternalName",
	"enable-metrics":                "Sluice's metrics have other names; see serviceMonitor.enabled and the prometheus plugin",
	"enable-ssl-chain-completion":   "Sluice fetches no intermediate certificates, so each Secret needs its whole chain",
	"enable-topology-aware-routing": "Sluice balances over the endpoints of all zones",
	"maxmind-license-key":           "Sluice downloads no data; for the country codes, run geoipupdate and set geoip_database",
	"maxmind-mirror":                "Sluice downloads no data; for the country codes, run geoipupdate and set geoip_database",
}

func (in *Installation) readFlags() {
	r := in.report(in.controller.object)
	for name, value := range sorted(in.controller.flags) {
		in.readFlag(r, name, value)
	}
	flags := in.controller.flags
	in.derive(r, "--enable-ssl-passthrough="+strconv.FormatBool(isTrue(flags["enable-ssl-passthrough"])),
		"kubernetes_nginx_ssl_passthrough", onOff(flags["enable-ssl-passthrough"]))
	in.derive(r, "--health-check-path", "kubernetes_nginx_health_path", cmp.Or(flags["health-check-path"], "/healthz"))
	in.readAliases(r)
	in.readScope(r)
}

// readFlag never prints the value of a flag that it does not carry over, which may be a secret.
func (in *Installation) readFlag(r *Report, name, value string) {
	flag := "--" + name
	switch {
	case name == strayWords:
		r.warn("compare the command with the values", "the command has words that are not flags, such as a shell script, and they were not read")
	case value == "", isOneOf(name, harmlessFlags):
		r.Harmless = append(r.Harmless, flag)
	case differentFlags[name] != "" && value == "false", name == "annotations-prefix" && value == annotationPrefix:
		r.Harmless = append(r.Harmless, flag)
	case differentFlags[name] != "":
		r.warn(fixByHand, "%s: %s", flag, differentFlags[name])
	case objectFlags[name] != "":
		in.derive(r, flag, objectFlags[name], value)
	default:
		in.carryFlag(r, flag, value)
	}
}

func (in *Installation) carryFlag(r *Report, flag, value string) {
	switch flag {
	case "--watch-namespace", "--watch-namespace-selector", "--shutdown-grace-period": // see readScope and readGracePeriod
	case "--enable-ssl-passthrough", "--health-check-path": // see readFlags
	case "--ingress-class", "--controller-class", "--ingress-class-by-name":
		in.setValue(r, flag, "controller.ingressClass", in.class)
	case "--watch-ingress-without-class":
		in.derive(r, flag, "kubernetes_without_class", onOff(value))
	case "--publish-status-address":
		in.derive(r, flag, "kubernetes_status_addresses", value)
	case "--publish-service":
		in.setValueLater(r, flag, "controller.publishStatus", true)
	case "--update-status":
		in.setValueLater(r, flag, "controller.publishStatus", isTrue(value))
	case "--validating-webhook":
		in.setValueLater(r, flag, "controller.webhook.enabled", true)
	case "--annotations-prefix":
		r.block("repeat the annotations under "+annotationPrefix+", then remove the flag",
			"%s: Sluice ignores the annotations under %s, even those that restrict access", flag, value)
	default:
		r.warn(fixByHand, "%s is unknown", flag)
	}
}

func onOff(text string) string {
	if isTrue(text) {
		return "on"
	}
	return "off"
}

// derive sets a setting, unless the user has.
func (in *Installation) derive(r *Report, source, setting, value string) {
	if in.o.Settings.IsSet(setting) {
		r.Carried = append(r.Carried, source+" -> replaced by your "+setting)
		return
	}
	derived, err := in.Settings.With(setting, value)
	if err == nil {
		err = in.o.Validate(derived)
	}
	if err != nil {
		r.warn("pass the value with --"+setting, "%s is not carried over: %v", source, err)
		return
	}
	in.Settings = derived
	r.Carried = append(r.Carried, source+" -> "+settingValues[setting])
}

// copySettings makes the values reproduce the settings under which the objects are checked.
func (in *Installation) copySettings() {
	in.Values.set("controller.ingressClass", in.class)
	for setting, path := range settingValues {
		if !in.Settings.IsSet(setting) {
			continue
		}

		switch {
		case isOneOf(setting, "kubernetes_bind_hosts kubernetes_nginx_modsecurity kubernetes_nginx_ssl_passthrough kubernetes_without_class"):
			in.Values.set(path, in.Settings.Bool(setting))
		case isOneOf(setting, "kubernetes_class_aliases kubernetes_namespaces kubernetes_status_addresses kubernetes_trusted_namespaces"):
			in.Values.set(path, in.Settings.List(setting))
		case setting == "geoip_database":
			in.Values.set(path, in.Settings.Path(setting))
			in.Warnings = append(in.Warnings, `the values name the file of geoip_database, but do not provide it: see the how-to "Allow or deny countries"`)
		default:
			in.Values.set(path, in.Settings.String(setting))
		}
	}
}
