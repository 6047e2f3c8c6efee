// Package kinds lists the Kubernetes resources that the controller watches, and declares the Go types
// of Kong's custom resources.
package kinds

import (
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime/schema"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"

	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/targetref"
)

var (
	core       = corev1.SchemeGroupVersion
	networking = networkingv1.SchemeGroupVersion
	gateway    = schema.GroupVersion{Group: gatewayv1.GroupName, Version: "v1"}
	kong       = schema.GroupVersion{Group: KongGroup, Version: "v1"}
	kongBeta   = schema.GroupVersion{Group: KongGroup, Version: "v1beta1"}
	kongAlpha  = schema.GroupVersion{Group: KongGroup, Version: "v1alpha1"}
)

// The built-in resources.
var (
	Namespace = graph.NewType[corev1.Namespace](graph.Kind{Name: "Namespace", Resource: core.WithResource("namespaces"), ClusterScoped: true})
	Service   = graph.NewType[corev1.Service](graph.Kind{
		Name:               "Service",
		Resource:           core.WithResource("services"),
		ReadsStatus:        true,
		FiltersAnnotations: true,
	})
	Secret        = graph.NewType[corev1.Secret](graph.Kind{Name: "Secret", Resource: core.WithResource("secrets"), OnDemand: true})
	ConfigMap     = graph.NewType[corev1.ConfigMap](graph.Kind{Name: "ConfigMap", Resource: core.WithResource("configmaps"), OnDemand: true})
	EndpointSlice = graph.NewType[discoveryv1.EndpointSlice](graph.Kind{
		Name:     "EndpointSlice",
		Resource: discoveryv1.SchemeGroupVersion.WithResource("endpointslices"),
	})
	Ingress      = graph.NewType[networkingv1.Ingress](graph.Kind{Name: "Ingress", Resource: networking.WithResource("ingresses"), FiltersAnnotations: true})
	IngressClass = graph.NewType[networkingv1.IngressClass](graph.Kind{
		Name:          "IngressClass",
		Resource:      networking.WithResource("ingressclasses"),
		ClusterScoped: true,
	})
)

// The resources of the Gateway API.
var (
	GatewayClass = graph.NewType[gatewayv1.GatewayClass](graph.Kind{
		Name:          "GatewayClass",
		Resource:      gateway.WithResource("gatewayclasses"),
		OlderVersions: []string{"v1beta1", "v1alpha2"},
		ClusterScoped: true,
	})
	Gateway = graph.NewType[gatewayv1.Gateway](graph.Kind{
		Name:          "Gateway",
		Resource:      gateway.WithResource("gateways"),
		OlderVersions: []string{"v1beta1", "v1alpha2"},
	})
	ListenerSet = graph.NewType[gatewayv1.ListenerSet](graph.Kind{Name: "ListenerSet", Resource: gateway.WithResource("listenersets")})
	HTTPRoute   = graph.NewType[gatewayv1.HTTPRoute](graph.Kind{
		Name:          "HTTPRoute",
		Resource:      gateway.WithResource("httproutes"),
		OlderVersions: []string{"v1beta1", "v1alpha2"},
	})
	GRPCRoute = graph.NewType[gatewayv1.GRPCRoute](graph.Kind{
		Name:          "GRPCRoute",
		Resource:      gateway.WithResource("grpcroutes"),
		OlderVersions: []string{"v1alpha2"},
	})
	TLSRoute = graph.NewType[gatewayv1.TLSRoute](graph.Kind{
		Name:          "TLSRoute",
		Resource:      gateway.WithResource("tlsroutes"),
		OlderVersions: []string{"v1alpha3", "v1alpha2"},
	})
	TCPRoute = graph.NewType[gatewayv1.TCPRoute](graph.Kind{
		Name:          "TCPRoute",
		Resource:      gateway.WithResource("tcproutes"),
		OlderVersions: []string{"v1alpha2"},
		Optional:      true,
	})
	UDPRoute = graph.NewType[gatewayv1.UDPRoute](graph.Kind{
		Name:          "UDPRoute",
		Resource:      gateway.WithResource("udproutes"),
		OlderVersions: []string{"v1alpha2"},
		Optional:      true,
	})
	ReferenceGrant = graph.NewType[gatewayv1.ReferenceGrant](graph.Kind{
		Name:          "ReferenceGrant",
		Resource:      gateway.WithResource("referencegrants"),
		OlderVersions: []string{"v1beta1", "v1alpha2"},
	})
	BackendTLSPolicy = graph.NewType[gatewayv1.BackendTLSPolicy](graph.Kind{
		Name:          "BackendTLSPolicy",
		Resource:      gateway.WithResource("backendtlspolicies"),
		OlderVersions: []string{"v1alpha3", "v1alpha2"},
	})
)

// Kong's resources.
var (
	KongPlugin         = graph.NewType[Plugin](graph.Kind{Name: "KongPlugin", Resource: kong.WithResource("kongplugins")})
	KongClusterPlugin  = graph.NewType[Plugin](graph.Kind{Name: "KongClusterPlugin", Resource: kong.WithResource("kongclusterplugins"), ClusterScoped: true})
	KongConsumer       = graph.NewType[Consumer](graph.Kind{Name: "KongConsumer", Resource: kong.WithResource("kongconsumers")})
	KongConsumerGroup  = graph.NewType[ConsumerGroup](graph.Kind{Name: "KongConsumerGroup", Resource: kongBeta.WithResource("kongconsumergroups")})
	KongUpstreamPolicy = graph.NewType[UpstreamPolicy](graph.Kind{Name: "KongUpstreamPolicy", Resource: kongBeta.WithResource("kongupstreampolicies")})
	KongVault          = graph.NewType[Vault](graph.Kind{
		Name:          "KongVault",
		Resource:      kongAlpha.WithResource("kongvaults"),
		ClusterScoped: true,
		Optional:      true,
	})
	TCPIngress = graph.NewType[StreamIngress](graph.Kind{Name: "TCPIngress", Resource: kongBeta.WithResource("tcpingresses"), Optional: true})
	UDPIngress = graph.NewType[StreamIngress](graph.Kind{Name: "UDPIngress", Resource: kongBeta.WithResource("udpingresses"), Optional: true})
)

// FormerService is not a resource. The controller keeps the last version of a Gateway's Service under
// this kind for a while after it lost a port, because translators have no clock.
var FormerService = graph.NewType[corev1.Service](graph.Kind{Name: "FormerService"})

// AdminListeners is not a resource. Its one object has the ports of the listeners that were created
// through the Admin API, which no Gateway may get.
var AdminListeners = graph.NewType[corev1.Service](graph.Kind{Name: "AdminListeners"})

// KeptConfigMaps is not a resource. Its one object has the last valid ConfigMaps of ingress-nginx.
var KeptConfigMaps = graph.NewType[ConfigMaps](graph.Kind{Name: "KeptConfigMaps"})

// ConfigMaps is the object of KeptConfigMaps.
type ConfigMaps struct {
	metav1.ObjectMeta
	Data ConfigMapData
}

// ConfigMapData holds the data of ConfigMaps by "namespace/name".
type ConfigMapData map[string]map[string]string

// ForeignPolicy is not a resource. Its objects stand for the policies of other implementations.
var ForeignPolicy = graph.NewType[Policy](graph.Kind{Name: "ForeignPolicy"})

// Policy is an object of ForeignPolicy. Its name includes its kind and namespace.
type Policy struct {
	metav1.ObjectMeta
	Targets []targetref.Target
}

// All lists every watched kind.
var All = []*graph.Kind{
	Namespace.Kind, Service.Kind, Secret.Kind, ConfigMap.Kind, EndpointSlice.Kind, Ingress.Kind, IngressClass.Kind,
	GatewayClass.Kind, Gateway.Kind, ListenerSet.Kind, HTTPRoute.Kind, GRPCRoute.Kind, TLSRoute.Kind, ReferenceGrant.Kind, BackendTLSPolicy.Kind,
	KongPlugin.Kind, KongClusterPlugin.Kind, KongConsumer.Kind, KongConsumerGroup.Kind, KongUpstreamPolicy.Kind,
	TCPRoute.Kind, UDPRoute.Kind, KongVault.Kind, TCPIngress.Kind, UDPIngress.Kind,
}

// Find returns a kind that the controller reads, or nil.
func Find(name schema.GroupKind) *graph.Kind {
	for _, kind := range All {
		if kind.Name == name.Kind && kind.Resource.Group == name.Group {
			return kind
		}
	}
	return nil
}
