package gateway

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// rule is a validated rule of a route.
type rule struct {
	ruleSpec
	index   int
	filters filters
	// backendFilters has an entry for each of BackendRefs, unless the rule is invalid.
	backendFilters []filters
	plugins        kong.PluginSet
	// timeouts holds fields of the routes entities.
	timeouts schema.Object
	// idleTimeout replaces the service's read and write timeouts, in milliseconds, unless it is 0.
	idleTimeout int
	// retry is the config of the retry plugin, or nil.
	retry schema.Object

	// guarded is set if the rule may restrict access.
	guarded bool
	// invalid tells what is not supported. denied is set then, and also if a plugin is missing.
	invalid error
	denied  bool
}

// newRule validates a rule. broken is an error that affects all rules of the route.
func (r *route) newRule(index int, spec ruleSpec, broken error) *rule {
	names := kong.PluginNames(r.object.GetAnnotations())
	rule := &rule{ruleSpec: spec, index: index}
	rule.guarded = len(names) > 0 ||
		slices.ContainsFunc(spec.Filters, func(f gatewayv1.HTTPRouteFilter) bool { return f.ExtensionRef != nil || f.ExternalAuth != nil })
	rule.invalid = cmp.Or(broken, rule.parse(r.v))

	var err error
	if rule.plugins, err = kong.Plugins(r.v, r.ref, r.object.GetAnnotations(), rule.filters.plugins...); err != nil {
		r.unresolved = cmp.Or(r.unresolved, newProblem("InvalidPlugin", "spec.rules[%d]: %v", index, err))
	}
	if rule.filters.cors != nil && rule.plugins.Has("cors") {
		rule.invalid = cmp.Or(rule.invalid, errors.New("filter CORS cannot be combined with the cors plugin"))
	}
	if rule.retry != nil && rule.plugins.Has("retry") {
		rule.invalid = cmp.Or(rule.invalid, errors.New("retry cannot be combined with the retry plugin"))
	}
	rule.denied = rule.invalid != nil || err != nil
	return rule
}

func (rule *rule) parse(v *graph.View) (err error) {
	for i, m := range rule.matches {
		if m.invalid != nil {
			return fmt.Errorf("matches[%d]: %w", i, m.invalid)
		}
	}
	if rule.SessionPersistence != nil {
		return errors.New("sessionPersistence is not supported; use a KongUpstreamPolicy")
	}

	if rule.filters, err = rule.checkFilters(v, rule.Filters); err != nil {
		return err
	}
	if rule.filters.fields["redirect"] != nil && len(rule.BackendRefs) > 0 {
		return errors.New("filter RequestRedirect cannot be combined with backendRefs")
	}

	for i, ref := range rule.BackendRefs {
		f, err := rule.checkFilters(v, ref.Filters)
		hasRuleOnlyFilter := f.mirrors != nil || f.cors != nil || f.plugins != nil
		if err == nil && hasRuleOnlyFilter {
			err = errors.New("the filters RequestMirror, CORS and ExtensionRef are supported only on the rule")
		}
		if err != nil {
			return fmt.Errorf("backendRefs[%d]: %w", i, err)
		}
		rule.backendFilters = append(rule.backendFilters, f)
	}

	if err := rule.parseRetry(v); err != nil {
		return err
	}
	return rule.parseTimeouts()
}

// checkFilters converts filters and validates the result, so that a bad value affects only its rule.
func (rule *rule) checkFilters(v *graph.View, specs []gatewayv1.HTTPRouteFilter) (filters, error) {
	f, err := parseFilters(specs)
	if err != nil {
		return f, err
	}

	for _, m := range rule.matches {
		fields := schema.Object{"expression": `http.path ^= "/"`, "tie_break": "-"}
		f.setOn(fields, m.prefix)
		if fields["filters"] == nil {
			break
		}
		if err := v.Validate(graph.Entity{Kind: "routes", Fields: fields}); err != nil {
			return f, rule.nameFilter(v, specs, err)
		}
	}

	if f.cors != nil {
		if err := v.Validate(graph.Entity{Kind: "plugins", Fields: schema.Object{"name": "cors", "config": f.cors}, Tenant: true}); err != nil {
			return f, fmt.Errorf("filter CORS: %w", err)
		}
	}
	return f, nil
}

// nameFilter adds the type of the filter at fault to a schema violation, which has only the entity's fields.
func (rule *rule) nameFilter(v *graph.View, specs []gatewayv1.HTTPRouteFilter, violation error) error {
	if len(specs) == 1 {
		return fmt.Errorf("filter %s: %w", specs[0].Type, violation)
	}
	for i := range specs {
		if _, err := rule.checkFilters(v, specs[i:i+1]); err != nil {
			return err
		}
	}
	return violation
}

const (
	// defaultIdleTimeout is the default read and write timeout of a service.
	defaultIdleTimeout = time.Minute
	// maxTimeout is the longest timeout that entities take.
	maxTimeout = (math.MaxInt32 - 1) * time.Millisecond
)

func (rule *rule) parseTimeouts() error {
	if rule.Timeouts == nil {
		return nil
	}

	rule.timeouts = schema.Object{}
	for _, t := range []struct {
		field string
		value *gatewayv1.Duration
	}{{"request_timeout", rule.Timeouts.Request}, {"try_timeout", rule.Timeouts.BackendRequest}} {
		if t.value == nil {
			continue
		}

		d, err := time.ParseDuration(string(*t.value))
		if err != nil || d < 0 || d > maxTimeout {
			return fmt.Errorf("timeouts: %q is not a duration of at most %v", *t.value, maxTimeout.Truncate(time.Hour))
		}

		if d > 0 {
			rule.timeouts[t.field] = d.Milliseconds()
		}

		// The service's own timeouts must not end a request earlier than the rule allows.
		d = cmp.Or(d, maxTimeout)
		if d > defaultIdleTimeout {
			rule.idleTimeout = max(rule.idleTimeout, int(d.Milliseconds()))
		}
	}

	return nil
}

// addPlugin adds a plugin that implements a part of a rule to the routes entity with the given key and ID.
// It adds none if config is nil.
func addPlugin(v *graph.View, key, routeID, name string, config schema.Object) {
	if config == nil {
		return
	}
	fields := schema.Object{"name": name, "config": config, "route": graph.Reference(routeID)}
	v.Add(key+" "+name, graph.Entity{Kind: "plugins", Fields: fields, Tenant: true})
}
