package kinds

import (
	"encoding/json"

	networkingv1 "k8s.io/api/networking/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	gatewayv1 "sigs.k8s.io/gateway-api/apis/v1"
)

// KongGroup is the API group of Kong's resources.
const KongGroup = "configuration.konghq.com"

// Plugin is a KongPlugin or a KongClusterPlugin.
type Plugin struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Plugin        string          `json:"plugin"`
	InstanceName  string          `json:"instance_name,omitempty"`
	Disabled      bool            `json:"disabled,omitempty"`
	Config        json.RawMessage `json:"config,omitempty"`
	ConfigFrom    *ConfigSource   `json:"configFrom,omitempty"`
	ConfigPatches []ConfigPatch   `json:"configPatches,omitempty"`
	Protocols     []string        `json:"protocols,omitempty"`
	Ordering      json.RawMessage `json:"ordering,omitempty"`
	ConsumerRef   string          `json:"consumerRef,omitempty"`
	RunOn         string          `json:"run_on,omitempty"`
	Status        Conditions      `json:"status,omitzero"`
}

// ConfigSource refers to a value in a Secret.
type ConfigSource struct {
	SecretKeyRef SecretKeyRef `json:"secretKeyRef"`
}

// SecretKeyRef names a key of a Secret. Only a KongClusterPlugin sets Namespace.
type SecretKeyRef struct {
	Namespace string `json:"namespace,omitempty"`
	Name      string `json:"name"`
	Key       string `json:"key"`
}

// ConfigPatch sets the config field at a JSON pointer to a value from a Secret.
type ConfigPatch struct {
	Path      string       `json:"path"`
	ValueFrom ConfigSource `json:"valueFrom"`
}

// Conditions is the status of most of Kong's resources.
type Conditions struct {
	Conditions []metav1.Condition `json:"conditions,omitempty"`
}

// Consumer is a KongConsumer.
type Consumer struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Username string `json:"username,omitempty"`
	CustomID string `json:"custom_id,omitempty"`
	// Credentials and ConsumerGroups name Secrets and KongConsumerGroups in the same namespace.
	Credentials    []string     `json:"credentials,omitempty"`
	ConsumerGroups []string     `json:"consumerGroups,omitempty"`
	Spec           ConsumerSpec `json:"spec,omitzero"`
	Status         Conditions   `json:"status,omitzero"`
}

// ConsumerSpec holds what the specs of a KongConsumer and a KongConsumerGroup have in common.
type ConsumerSpec struct {
	Tags            []string         `json:"tags,omitempty"`
	ControlPlaneRef *ControlPlaneRef `json:"controlPlaneRef,omitempty"`
}

// ControlPlaneRef selects what manages an object. The type "kic" stands for an ingress controller.
type ControlPlaneRef struct {
	Type string `json:"type,omitempty"`
}

// ConsumerGroup is a KongConsumerGroup.
type ConsumerGroup struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec   ConsumerGroupSpec `json:"spec,omitzero"`
	Status Conditions        `json:"status,omitzero"`
}

// ConsumerGroupSpec is the spec of a KongConsumerGroup.
type ConsumerGroupSpec struct {
	ConsumerSpec `json:",inline"`

	// Name defaults to the object's name.
	Name string `json:"name,omitempty"`
}

// UpstreamPolicy is a KongUpstreamPolicy.
type UpstreamPolicy struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec   json.RawMessage        `json:"spec,omitempty"`
	Status gatewayv1.PolicyStatus `json:"status,omitzero"`
}

// Vault is a KongVault.
type Vault struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		ConsumerSpec `json:",inline"`

		Backend     string          `json:"backend"`
		Prefix      string          `json:"prefix"`
		Description string          `json:"description,omitempty"`
		Config      json.RawMessage `json:"config,omitempty"`
	} `json:"spec"`
	Status Conditions `json:"status,omitzero"`
}

// StreamIngress is a TCPIngress or a UDPIngress. Only the former has hosts and TLS.
type StreamIngress struct {
	metav1.TypeMeta   `json:",inline"`
	metav1.ObjectMeta `json:"metadata"`

	Spec struct {
		Rules []StreamRule              `json:"rules,omitempty"`
		TLS   []networkingv1.IngressTLS `json:"tls,omitempty"`
	} `json:"spec"`
	Status networkingv1.IngressStatus `json:"status,omitzero"`
}

// StreamRule sends the streams on a port, or those with a TLS server name, to a Service.
type StreamRule struct {
	Host    string `json:"host,omitempty"`
	Port    int    `json:"port"`
	Backend struct {
		ServiceName string `json:"serviceName"`
		ServicePort int32  `json:"servicePort"`
	} `json:"backend"`
}
