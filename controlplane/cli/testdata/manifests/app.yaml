apiVersion: networking.k8s.io/v1
kind: IngressList
items:
  - metadata: {name: good, annotations: {konghq.com/plugins: auth}}
    spec: {ingressClassName: kong, rules: [{host: a.test}], defaultBackend: {service: {name: web, port: {number: 80}}}}
  - metadata: {name: foreign}
    spec: {ingressClassName: other}
---
apiVersion: v1
kind: List
items:
  - {apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}
  - {apiVersion: v1, kind: Secret, metadata: {name: auth}, stringData: {config: "key_names: [hunter2]"}}
  - {apiVersion: apps/v1, kind: Deployment, metadata: {name: web}}
---
apiVersion: configuration.konghq.com/v1
kind: KongPlugin
metadata: {name: auth}
plugin: key-auth
configFrom: {secretKeyRef: {name: auth, key: config}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {name: edge}
spec:
  gatewayClassName: sluice
  listeners:
    - {name: http, port: 80, protocol: HTTP, allowedRoutes: {namespaces: {from: Selector, selector: {matchLabels: {kubernetes.io/metadata.name: default}}}}}
---
apiVersion: gateway.networking.k8s.io/v1beta1
kind: HTTPRoute
metadata: {name: good}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: web, port: 80}]}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {name: elsewhere}
spec: {parentRefs: [{name: edge}], rules: [{backendRefs: [{name: absent, port: 80}]}]}
