package nginx

import (
	"maps"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
)

// StrayProtection returns an annotation that asks for a protection under a misspelled or obsolete prefix, such as
// ingress.kubernetes.io/auth-type, or "". Beside a working one of the same kind, or beside plugins, it is a leftover and does not count.
func StrayProtection(ing *networkingv1.Ingress) string {
	if len(kong.PluginNames(ing.Annotations)) > 0 {
		return ""
	}

	keys := slices.Sorted(maps.Keys(ing.Annotations))
	for _, key := range keys {
		protection := protectionOf(kong.MeantAnnotation(key), ing.Annotations[key])
		givesIt := func(other string) bool { return protectionOf(other, ing.Annotations[other]) == protection }
		if protection != "" && !slices.ContainsFunc(keys, givesIt) {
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
		return "client certificate"
	case strings.HasPrefix(name, "auth"):
		return "login"
	case strings.HasPrefix(name, "whitelist"), strings.HasPrefix(name, "allowlist"):
		if slices.Contains(kong.Split(value), "0.0.0.0/0") { // a chart's default, which allows all
			return ""
		}
		return "allow list"
	}
	return name
}
