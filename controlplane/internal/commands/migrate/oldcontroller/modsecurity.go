package oldcontroller

import (
	"path"
	"slices"
)

// modSecurityFiles are the files and folders of ingress-nginx's image for which the controller has built-in equivalents.
var modSecurityFiles = []string{
	"/etc/nginx/modsecurity/modsecurity.conf",
	"/etc/nginx/owasp-modsecurity-crs/nginx-modsecurity.conf",
	"/etc/nginx/owasp-modsecurity-crs/crs-setup.conf",
	"/etc/nginx/owasp-modsecurity-crs/rules",
}

// checkModSecurityFiles reports the volumes that replace those files. The controller cannot see them, and would only
// detect where a mounted modsecurity.conf enforces.
func (in *Installation) checkModSecurityFiles() {
	if !in.Settings.Bool("kubernetes_nginx_modsecurity") {
		return
	}
	for _, m := range in.controller.container.VolumeMounts {
		at := path.Clean(m.MountPath)
		if slices.ContainsFunc(modSecurityFiles, func(file string) bool { return isWithin(file, at) || isWithin(at, file) }) {
			in.report(in.controller.object).block("move its directives to the key modsecurity-snippet, then remove the mount",
				"volume %s at %s replaces files of ModSecurity, and Sluice would use the stock ones", m.Name, at)
		}
	}
}
