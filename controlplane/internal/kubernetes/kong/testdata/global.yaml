# With a default IngressClass, the class annotation is optional.
{kind: IngressClass, metadata: {name: sluice, annotations: {ingressclass.kubernetes.io/is-default-class: "true"}}}
---
{kind: KongClusterPlugin, metadata: {name: b-old, creationTimestamp: "2020-01-01T00:00:00Z", labels: {global: "true"}}, plugin: prometheus, instance_name: metrics}
---
{kind: KongClusterPlugin, metadata: {name: a-new, creationTimestamp: "2021-01-01T00:00:00Z", labels: {global: "true"}}, plugin: prometheus}
---
{kind: KongClusterPlugin, metadata: {name: other, labels: {global: "true"}, annotations: {kubernetes.io/ingress.class: kong}}, plugin: cors}
---
{kind: KongClusterPlugin, metadata: {name: paused, labels: {global: "true"}}, plugin: no-such-plugin, disabled: true}
---
{kind: KongPlugin, metadata: {name: namespaced, labels: {global: "true"}}, plugin: cors}
---
{kind: KongClusterPlugin, metadata: {name: optional, labels: {global: "true"}}, plugin: retry, config: {typo: 1}}
