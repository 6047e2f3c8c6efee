package backend

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const upstreamPolicyAnnotation = kong.Prefix + "upstream-policy"

// upstreamPolicyUsers maps a KongUpstreamPolicy to the names of the Services that use it as backends.
var upstreamPolicyUsers graph.Fact[graph.Name, string]

func translateUpstreamPolicy(v *graph.View, policy *kinds.UpstreamPolicy) {
	var ancestors []gatewayv1.ParentReference
	for _, name := range slices.Sorted(maps.Keys(upstreamPolicyUsers.Values(v, graph.NameOf(policy)))) {
		ancestors = append(ancestors, ancestorRef(kinds.Service.Kind, graph.Name{Namespace: policy.Namespace, Name: name}))
	}
	if len(ancestors) > 0 {
		kong.WarnUnread(v, kinds.KongUpstreamPolicy.Ref(policy), policy.Annotations)
	}

	accepted := metav1.Condition{Type: "Accepted", Status: metav1.ConditionTrue, Reason: "Accepted"}
	_, err := upstreamPolicyFields(v, policy)
	if err != nil && len(ancestors) > 0 {
		accepted = falseCondition("Accepted", gatewayv1.PolicyReasonInvalid, err)
		v.Warn(kinds.KongUpstreamPolicy.Ref(policy), "Invalid", "%v", err)
	}
	v.KeepStatusIf(kong.IsTrial(v))
	kinds.KongUpstreamPolicy.SetStatus(v, policy, func(o *kinds.UpstreamPolicy, p graph.Progress) {
		setAncestors(&o.Status, ancestors, policy.Generation, accepted, kong.Programmed(policy.Generation, p, err))
	})
}

// upstreamPolicyFields returns the valid fields of an upstream that a policy sets.
func upstreamPolicyFields(v *graph.View, policy *kinds.UpstreamPolicy) (fields schema.Object, err error) {
	spec := schema.Object{}
	if len(policy.Spec) > 0 {
		if spec, err = schema.DecodeObject(policy.Spec); err != nil {
			return nil, fmt.Errorf("spec: %w", err)
		}
	}

	fields = schema.Object{"name": "policy.invalid"}
	for _, key := range slices.Sorted(maps.Keys(spec)) {
		record, _ := spec[key].(schema.Object)
		switch key {
		case "algorithm", "slots":
			fields[key] = spec[key]
		case "healthchecks":
			fields[key] = snakeCaseKeys(record)
		case "hashOn":
			err = applyHash(record, key, "hash_on", fields)
		case "hashOnFallback":
			err = applyHash(record, key, "hash_fallback", fields)
		case "stickySessions":
			for name, value := range snakeCaseKeys(record) {
				fields["sticky_sessions_"+name] = value
			}
		default:
			err = fmt.Errorf("spec.%s is not supported", key)
		}
		if err != nil {
			return nil, err
		}
	}

	return fields, nameSpecFields(v.Validate(graph.Entity{Kind: "upstreams", Fields: fields}), spec)
}

// nameSpecFields prefixes an upstream's schema violation with the members of the policy's spec that it
// is about.
func nameSpecFields(err error, spec schema.Object) error {
	if err == nil {
		return nil
	}
	var named []string
	for _, key := range slices.Sorted(maps.Keys(spec)) {
		if strings.Contains(err.Error(), strings.Replace(snakeCase(key), "on_fallback", "fallback", 1)) {
			named = append(named, "spec."+key)
		}
	}
	return fmt.Errorf("%s: %w", cmp.Or(strings.Join(named, ", "), "spec"), err)
}

// applyHash sets field, which is hash_on or hash_fallback, and the fields that go with it.
func applyHash(hash schema.Object, key, field string, fields schema.Object) error {
	for _, name := range slices.Sorted(maps.Keys(hash)) {
		input := any(snakeCase(name))
		switch name {
		case "cookiePath":
			fields["hash_on_cookie_path"] = hash[name]
			continue
		case "cookie":
			fields["hash_on_cookie"] = hash[name]
		case "header", "queryArg", "uriCapture":
			fields[field+"_"+snakeCase(name)] = hash[name]
		case "input":
			input = hash[name]
		default:
			return fmt.Errorf("spec.%s.%s is not supported", key, name)
		}

		if fields[field] != nil {
			return fmt.Errorf("spec.%s can have only one of input, header, cookie, queryArg and uriCapture", key)
		}
		fields[field] = input
	}

	return nil
}

var wordBoundary = regexp.MustCompile(`([a-z])([A-Z])`)

func snakeCase(name string) string {
	return strings.ToLower(wordBoundary.ReplaceAllString(name, "${1}_$2"))
}

// snakeCaseKeys converts the keys of nested records, except for the names of headers.
func snakeCaseKeys(record schema.Object) schema.Object {
	converted := schema.Object{}
	for key, value := range record {
		if nested, ok := value.(schema.Object); ok && key != "headers" {
			value = snakeCaseKeys(nested)
		}
		converted[snakeCase(key)] = value
	}
	return converted
}
