package ingress

import (
	"slices"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
)

func warnIgnoredInClass(v *graph.View, c *networkingv1.IngressClass) {
	if c.Name != v.Config().IngressClass || classOf(v).foreign {
		return
	}

	kong.WarnUnread(v, kinds.IngressClass.Ref(c), c.Annotations)
	if c.Spec.Parameters != nil {
		v.Warn(kinds.IngressClass.Ref(c), "IgnoredParameters", "spec.parameters is not supported, and is ignored")
	}
}

// warnIneffective reports the annotations of ingress-nginx that the rules give nothing to act on.
func (t *translation) warnIneffective() {
	hosts := ruleHosts(t.ing)
	if t.nginx.AppRoot != "" && len(hosts) == 0 {
		t.ignore("app-root", "spec.rules is empty")
	}
	if t.nginx.RedirectWWW && !slices.ContainsFunc(hosts, isExactHost) {
		t.ignore("from-to-www-redirect", "no rule has an exact host")
	}
	if t.ing.Annotations[nginx.Prefix+"rewrite-target"] != "" && len(hosts) == len(hostsWithoutPaths(t.ing)) {
		t.ignore("rewrite-target", "it applies only to the paths of spec.rules")
	}

	for _, alias := range nginx.Aliases(t.ing) {
		switch {
		case !isHost(alias):
			t.ignore("server-alias", alias+" is not a host name, with an optional leading wildcard; the others apply")
		case !slices.ContainsFunc(hosts, func(host string) bool { return host != "" }):
			t.ignore("server-alias", "no rule has a host")
		case !slices.Contains(hosts, alias) && isTaken.Call(t.v, alias):
			t.ignore("server-alias", alias+" has an Ingress of its own; the others apply")
		}
	}
}

func (t *translation) ignore(name, reason string) {
	t.v.Warn(t.ref, "IgnoredAnnotation", "annotation %s%s is ignored: %s", nginx.Prefix, name, reason)
}

func isExactHost(host string) bool { return host != "" && host[0] != '*' }
