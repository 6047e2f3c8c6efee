package ingress

import (
	"fmt"
	"slices"
	"strings"

	networkingv1 "k8s.io/api/networking/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/backend"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/ingress/nginx"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/routing"
)

// pairing finds the canaries or the main Ingresses of a rule. They must share a namespace, because a
// canary takes requests away from its main Ingress.
type pairing struct {
	namespace string
	rule      ruleKey
	canary    bool
}

func newPairing(namespace string, rule ruleKey, canary bool) pairing {
	if rule.pathType == pathTypeDefault {
		rule.host = ""
	}
	return pairing{namespace, rule, canary}
}

var byPairing = graph.NewIndex(kinds.Ingress, func(ing *networkingv1.Ingress) (keys []pairing) {
	for _, r := range rulesOf(ing) {
		key := newPairing(ing.Namespace, r.ruleKey, nginx.IsCanary(ing))
		// A default backend belongs to the hosts of its Ingress, so only those without rules pair up.
		if r.pathType != pathTypeDefault || len(ing.Spec.Rules) == 0 {
			keys = append(keys, key)
		}
	}
	return keys
})

// checkCanary reports the rules of a canary that have no effect. Its main Ingresses add the routes.
func checkCanary(v *graph.View, ing *networkingv1.Ingress) {
	ref := kinds.Ingress.Ref(ing)
	for _, host := range hostsWithoutPaths(ing) {
		v.Warn(ref, "NotServed", "spec.rules: the rule for %s has no paths, which a canary needs", describeHost(host))
	}
	for _, r := range rulesOf(ing) {
		described := route{match: match{host: r.host}, rule: &r}
		canaries := ours(v, byPairing.List(v, newPairing(ing.Namespace, r.ruleKey, true)))
		switch {
		case len(canaries) == 0 || len(ours(v, byPairing.List(v, newPairing(ing.Namespace, r.ruleKey, false)))) == 0:
			cause := kinds.Ingress.Blamef(graph.Name{}, "%s has no main Ingress with the same host, path and pathType in this namespace", described)
			v.Warn(ref, "NotServed", "%v", cause)
		case canaries[0].Name != ing.Name:
			v.Warn(ref, "Conflict", "%s already has the canary %s", described, canaries[0].Name)
		}
	}
}

// variants returns the entities to add for a route. They all get the plugins of the main Ingress. An
// invalid canary gets no requests.
func (t *translation) variants(r route, service string) []variant {
	if service == "" {
		return []variant{{}}
	}
	main := variant{backends: []weightedService{{id: service}}}
	canaries := ours(t.v, byPairing.List(t.v, newPairing(t.ing.Namespace, r.rule.ruleKey, true)))
	isHostDefault := r.rule.pathType == pathTypeDefault && len(t.ing.Spec.Rules) > 0 // see byPairing
	if len(canaries) == 0 || isHostDefault {
		return []variant{main}
	}
	list, err := t.canaryVariants(r, service, canaries[0])
	if err != nil {
		t.v.Warn(kinds.Ingress.Ref(canaries[0]), "NotServed", "the canary gets no requests: %v", err)
		return []variant{main}
	}
	return list
}

func (t *translation) canaryVariants(r route, mainID string, canary *networkingv1.Ingress) ([]variant, error) {
	c, err := nginx.ParseCanary(t.v, canary, t.ing, t.class.nginx)
	if err != nil {
		return nil, err
	}

	rules := rulesOf(canary)
	target := rules[slices.IndexFunc(rules, func(other rule) bool { return other.ruleKey == r.rule.ruleKey })].backend
	upstream := t.upstreamFields(*r.rule)
	if c.DropsAffinity {
		upstream = ""
	}
	canaryID, err := t.resolve(target, upstream)
	if err != nil {
		return nil, fmt.Errorf("the backend of %s: %w", r, err)
	}

	// As in ingress-nginx, the main backend takes the requests of a canary without endpoints.
	if (c.Weight > 0 || len(c.Rules) > 0) && !backend.HasEndpoints(t.v, t.backendRef(target.Service)) {
		t.v.Warn(kinds.Ingress.Ref(canary), "NoEndpoints", "%s goes to Ingress %s while Service %s has no ready endpoints", r, t.ing.Name, target.Service.Name)
		c.Weight = 0
		c.Rules = nil
	}

	// Both backends stay at weight 0 too, so that a rollout only changes weights.
	list := []variant{{backends: []weightedService{{mainID, c.Total - c.Weight}, {canaryID, c.Weight}}}}
	for i, rule := range c.Rules {
		x := variant{
			name:      "canary-" + rule.Name,
			condition: routing.Predicate(routing.Header(rule.Header), "~", rule.Pattern),
			rank:      len(c.Rules) - i,
			backends:  []weightedService{{id: mainID}},
		}
		if rule.ToCanary {
			x.backends[0].id = canaryID
		}
		if err := t.v.Validate(t.entity(r, x)); err != nil {
			return nil, fmt.Errorf("annotation %scanary-by-%s: %w", nginx.Prefix, strings.Split(rule.Name, "-")[0], err)
		}
		list = append(list, x)
	}
	return list, nil
}
