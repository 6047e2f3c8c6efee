package backend

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kong"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Gateways maps a Service to the Gateways whose routes use it. Routes publish it, and the Gateways
// become the ancestors in the status of the Service's BackendTLSPolicies.
var Gateways graph.Fact[graph.Name, graph.Name]

// policyTarget is a Service, or one of its ports.
type policyTarget struct {
	service  graph.Name
	portName string
}

func policyTargets(p *gatewayv1.BackendTLSPolicy) (list []policyTarget) {
	for _, ref := range p.Spec.TargetRefs {
		if ref.Group == "" && ref.Kind == "Service" {
			list = append(list, policyTarget{graph.Name{Namespace: p.Namespace, Name: string(ref.Name)}, string(valueOr(ref.SectionName, ""))})
		}
	}
	return list
}

var tlsPolicies = graph.NewIndex(kinds.BackendTLSPolicy, policyTargets)

func oldestTLSPolicy(v *graph.View, target policyTarget) *gatewayv1.BackendTLSPolicy {
	list := tlsPolicies.List(v, target)
	if len(list) == 0 {
		return nil
	}
	return slices.MinFunc(list, func(a, b *gatewayv1.BackendTLSPolicy) int { return graph.CompareAge(a, b) })
}

// tlsPolicyFor returns the policy for a port, else the one for its whole Service, else nil.
func tlsPolicyFor(v *graph.View, service graph.Name, portName string) *gatewayv1.BackendTLSPolicy {
	return cmp.Or(oldestTLSPolicy(v, policyTarget{service, portName}), oldestTLSPolicy(v, policyTarget{service, ""}))
}

var errInvalidKind = errors.New("expected a ConfigMap or Secret")

// policyCAs returns the CAs of the valid references, and the error of the first invalid one.
func policyCAs(v *graph.View, p *gatewayv1.BackendTLSPolicy) (all []string, firstErr error) {
	for _, ref := range p.Spec.Validation.CACertificateRefs {
		kind := map[gatewayv1.Kind]*graph.Kind{"ConfigMap": kinds.ConfigMap.Kind, "Secret": kinds.Secret.Kind}[ref.Kind]
		if ref.Group != "" || kind == nil {
			firstErr = cmp.Or(firstErr, fmt.Errorf("caCertificateRefs %s has the kind %s: %w", ref.Name, ref.Kind, errInvalidKind))
			continue
		}
		ids, err := CACertificates(v, kind, graph.Name{Namespace: p.Namespace, Name: string(ref.Name)})
		all = append(all, ids...)
		firstErr = cmp.Or(firstErr, err)
	}
	return all, firstErr
}

// applyTLSPolicy sets the TLS fields of a service.
func applyTLSPolicy(v *graph.View, p *gatewayv1.BackendTLSPolicy, fields schema.Object) error {
	kong.WarnUnread(v, kinds.BackendTLSPolicy.Ref(p), p.Annotations)

	validation := p.Spec.Validation
	cas, err := policyCAs(v, p)
	switch wellKnown := valueOr(validation.WellKnownCACertificates, ""); {
	case err != nil:
		return err
	case len(cas) > 0:
		fields["ca_certificates"] = kong.Array(cas)
	case wellKnown == gatewayv1.WellKnownCACertificatesSystem:
		delete(fields, "ca_certificates")
	default:
		return fmt.Errorf("wellKnownCACertificates %q is not supported", wellKnown)
	}
	fields["tls_server_name"] = string(validation.Hostname)
	fields["tls_verify"] = true

	sans := map[string][]string{}
	for _, san := range validation.SubjectAltNames {
		if san.Type == gatewayv1.URISubjectAltNameType {
			sans["uris"] = append(sans["uris"], string(san.URI))
		} else {
			sans["dnsnames"] = append(sans["dnsnames"], string(san.Hostname))
		}
	}
	if len(sans) > 0 {
		fields["tls_sans"] = schema.Object{"dnsnames": kong.Array(sans["dnsnames"]), "uris": kong.Array(sans["uris"])}
	}
	for _, key := range slices.Sorted(maps.Keys(p.Spec.Options)) {
		if key != "tls-verify-depth" { // the option of Kong's controller
			return fmt.Errorf("the option %s is not supported", key)
		}
		if err := kong.ApplyServiceAnnotations(map[string]string{kong.Prefix + string(key): string(p.Spec.Options[key])}, fields); err != nil {
			return err
		}
	}
	return nil
}

func translateTLSPolicy(v *graph.View, policy *gatewayv1.BackendTLSPolicy) {
	gateways := map[graph.Name]int{}
	for _, target := range policyTargets(policy) {
		maps.Copy(gateways, Gateways.Values(v, target.service))
	}
	var ancestors []gatewayv1.ParentReference
	for _, name := range slices.SortedFunc(maps.Keys(gateways), graph.Name.Compare) {
		ancestors = append(ancestors, ancestorRef(kinds.Gateway.Kind, name))
	}
	var conditions []metav1.Condition
	if len(ancestors) > 0 {
		conditions = checkTLSPolicy(v, policy)
	}
	kinds.BackendTLSPolicy.SetStatus(v, policy, func(o *gatewayv1.BackendTLSPolicy, _ graph.Progress) {
		setAncestors(&o.Status, ancestors, policy.Generation, conditions...)
	})
}

// checkTLSPolicy returns a policy's conditions, and records an Event for the first that is false.
func checkTLSPolicy(v *graph.View, policy *gatewayv1.BackendTLSPolicy) []metav1.Condition {
	accepted := metav1.Condition{Type: "Accepted", Status: metav1.ConditionTrue, Reason: "Accepted"}
	resolved := metav1.Condition{Type: "ResolvedRefs", Status: metav1.ConditionTrue, Reason: "ResolvedRefs"}
	var refusal error
	refuse := func(reason gatewayv1.PolicyConditionReason, err error) {
		accepted = falseCondition(accepted.Type, reason, err)
		refusal = err
	}

	fields := schema.Object{"protocol": "https", "host": "policy.invalid"}
	cas, unresolved := policyCAs(v, policy)
	if unresolved != nil {
		resolved = falseCondition(resolved.Type, gatewayv1.BackendTLSPolicyReasonInvalidCACertificateRef, unresolved)
		if errors.Is(unresolved, errInvalidKind) {
			resolved.Reason = string(gatewayv1.BackendTLSPolicyReasonInvalidKind)
		}
		if len(cas) == 0 {
			refuse(gatewayv1.BackendTLSPolicyReasonNoValidCACertificate, unresolved)
		}
	} else if err := applyTLSPolicy(v, policy, fields); err != nil {
		refuse(gatewayv1.PolicyReasonInvalid, err)
	} else if err := v.Validate(graph.Entity{Kind: "services", Fields: fields}); err != nil {
		refuse(gatewayv1.PolicyReasonInvalid, fmt.Errorf("spec.validation: %w", err))
	}

	for _, target := range policyTargets(policy) {
		s := kinds.Service.Get(v, target.service.Namespace, target.service.Name)
		if winner := oldestTLSPolicy(v, target); winner != policy {
			err := fmt.Errorf("the older BackendTLSPolicy %s applies to Service %s", winner.Name, target.service.Name)
			refuse(gatewayv1.PolicyReasonConflicted, err)
		} else if s != nil && target.portName != "" &&
			!slices.ContainsFunc(s.Spec.Ports, func(p corev1.ServicePort) bool { return p.Name == target.portName }) {
			err := kinds.Service.Ref(s).Blamef("the Service %s has no port named %s", s.Name, target.portName)
			refuse(gatewayv1.PolicyReasonTargetNotFound, err)
		}
	}

	ref := kinds.BackendTLSPolicy.Ref(policy)
	switch {
	case refusal != nil:
		v.AddEvent(graph.Event{Object: ref, Reason: accepted.Reason, Message: accepted.Message, Blamed: graph.BlamedBy(refusal)})
	case unresolved != nil:
		v.AddEvent(graph.Event{Object: ref, Reason: resolved.Reason, Message: resolved.Message, Blamed: graph.BlamedBy(unresolved)})
	}
	return []metav1.Condition{accepted, resolved}
}
