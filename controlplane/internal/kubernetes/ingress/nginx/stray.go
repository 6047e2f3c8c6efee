package nginx

import (
	"maps"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// The protections that say who a client is.
const (
	login             = "login"
	clientCertificate = "client certificate"
)

// StrayProtection returns an annotation that asks for a protection under a misspelled or obsolete prefix, such as
// ingress.kubernetes.io/auth-type, or "". Beside a working one of the same kind, or a plugin in its place, it is a leftover.
func StrayProtection(v *graph.View, ing *networkingv1.Ingress) string {
	keys := slices.Sorted(maps.Keys(ing.Annotations))
	for _, key := range keys {
		protection := protectionOf(kong.MeantAnnotation(key), ing.Annotations[key])
		givesIt := func(other string) bool { return protectionOf(other, ing.Annotations[other]) == protection }
		if protection == "" || slices.ContainsFunc(keys, givesIt) {
			continue
		}

		role := pdk.RoleAuthorization
		if protection == login || protection == clientCertificate {
			role = pdk.RoleAuthentication
		}
		if !kong.NamesPluginWithRole(v, kinds.Ingress.Ref(ing), ing.Annotations, role) {
			return key
		}
	}
	return ""
}

// protectionOf returns the kind of protection that an annotation of ingress-nginx asks for, or "".
func protectionOf(key, value string) string {
	name, isNginx := strings.CutPrefix(key, Prefix)
	value = strings.TrimSpace(value)
	isRestrictingSnippet := strings.HasSuffix(name, "-snippet") && snippetMayRestrict(value)
	switch {
	case !isNginx, value == "", !restrictsAccess(name, value) && !isRestrictingSnippet:
		return ""
	case strings.HasPrefix(name, "auth-tls"):
		return clientCertificate
	case strings.HasPrefix(name, "auth"):
		return login
	case strings.HasPrefix(name, "whitelist"), strings.HasPrefix(name, "allowlist"):
		if slices.Contains(kong.Split(value), "0.0.0.0/0") { // a chart's default, which allows all
			return ""
		}
		return "allow list"
	}
	return name
}
