package ingress

import (
	"errors"
	"fmt"
	"slices"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/routing"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// passthroughListener is the data planes' built-in listener on the TLS ports of proxy_listen.
const passthroughListener = "proxy_listen.passthrough"

// passthroughTimeout ends idle connections, in milliseconds. ingress-nginx's proxy-read-timeout does not apply to them.
const passthroughTimeout = 24 * 60 * 60 * 1000

// planPassthrough returns the rules whose backends get the TLS connections for their hosts.
func (t *translation) planPassthrough() (roots []rule) {
	if t.nginx.Passthrough == nil {
		return nil
	}

	hosts := ruleHosts(t.ing)
	if !slices.ContainsFunc(hosts, isExactHost) {
		t.failPassthrough(errors.New("an Ingress cannot pass TLS through to its backend; use a TLSRoute, or a rule with an exact host"))
		return nil
	}

	for _, host := range hosts {
		i := slices.IndexFunc(t.routes, func(r route) bool {
			return r.match.host == host && r.rule != nil && r.rule.host == host && r.rule.path == "/" && r.rule.backend.Service != nil
		})
		if i < 0 || !isExactHost(host) {
			t.ignore("ssl-passthrough", "it needs an exact host and the path /, so TLS is terminated for "+describeHost(host))
			continue
		}
		root := *t.routes[i].rule
		if err := t.checkPassthrough(root); err != nil {
			t.failPassthrough(err)
		}
		roots = append(roots, root)
	}

	return roots
}

func (t *translation) failPassthrough(err error) {
	t.fail(fmt.Errorf("annotation %sssl-passthrough: %w", nginx.Prefix, err))
}

// checkPassthrough fails if passing a host through would skip a restriction, or take the host from another
// namespace. It reports the rules that TLS clients no longer reach.
func (t *translation) checkPassthrough(root rule) error {
	if len(t.conditions.Terms) > 0 {
		return fmt.Errorf("would skip annotation %smethods, headers or snis", kong.Prefix)
	}
	if name := kong.GlobalGuard(t.v); name != "" {
		return fmt.Errorf("could skip the global KongClusterPlugin %s", name)
	}
	service := kinds.Service.Get(t.v, t.ing.Namespace, root.backend.Service.Name)
	if service != nil && len(kong.PluginNames(service.Annotations)) > 0 {
		return kinds.Service.Ref(service).Blamef("would skip the plugins of Service %s", graph.NameOf(service))
	}

	for _, ing := range ours(t.v, byHost.List(t.v, root.host)) {
		rules := rulesOf(ing)
		if len(rules) > 0 && !slices.ContainsFunc(rules, func(r rule) bool { return !nginx.IsChallenge(r.path) }) {
			continue // ACME challenges use plain HTTP
		}

		name := graph.NameOf(ing)
		switch skipped := nginx.SkippedRestriction(ing, t.ing); {
		case ing.Namespace != t.ing.Namespace && graph.CompareAge(ing, t.ing) < 0:
			return fmt.Errorf("would take host %s from the older Ingress %s", root.host, name)
		case ing.Namespace == t.ing.Namespace && skipped != "":
			return fmt.Errorf("would skip annotation %s of Ingress %s", skipped, name)
		}

		for _, r := range rules {
			if r.host == root.host && (name != t.ref.Name || r.backend.String() != root.backend.String()) {
				t.v.Warn(kinds.Ingress.Ref(ing), "PassedThrough",
					"path %s on host %s gets no TLS connections while Ingress %s passes them through", r.path, r.host, t.ref.Name)
			}
		}
	}
	return nil
}

// addPassthrough adds the stream route of a host. Without one, TLS is terminated and the HTTP routes report the error.
func (t *translation) addPassthrough(root rule) {
	if t.err != nil {
		return
	}

	ref := t.backendRef(root.backend.Service)
	ref.Options = backend.Options{
		Protocol:       "tcp",
		Passthrough:    true,
		ConnectTimeout: ref.Options.ConnectTimeout,
		ReadTimeout:    passthroughTimeout,
		WriteTimeout:   passthroughTimeout,
		Upstream:       backend.UpstreamOptions{ServiceUpstream: ref.Options.Upstream.ServiceUpstream},
	}

	service, err := backend.Resolve(t.v, ref)
	if err != nil {
		t.v.Warn(t.ref, "InvalidBackend", "ssl-passthrough for host %s: %v", root.host, err)
		return
	}

	key := "passthrough " + root.host
	id := t.v.Add(key, graph.Entity{Kind: "routes", Fields: schema.Object{
		"name":      fmt.Sprintf("%s.%s.passthrough_%s", t.ing.Namespace, t.ing.Name, root.host),
		"listeners": []any{passthroughListener}, "protocols": []any{"tls"}, "service": graph.Reference(service),
		"expression": routing.Hostname("tls.sni", root.host), "tie_break": routing.TieBreak(t.ing),
	}})
	addPlugins(t.v, key, id, t.nginx.Passthrough.Plugins)
}
