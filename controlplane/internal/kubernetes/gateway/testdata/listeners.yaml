# Conflicts between listeners, ListenerSets, and the metadata of the Service.
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: sluice}
spec: {controllerName: sluice-gateway.github.io/controller}
---
apiVersion: v1
kind: Service
metadata:
  namespace: sluice
  name: proxy
  uid: "1"
  annotations: {service.beta.kubernetes.io/aws-load-balancer-scheme: internal, service.beta.kubernetes.io/aws-load-balancer-name: proxy, meta.helm.sh/release-name: sluice}
spec: {type: LoadBalancer, selector: {app: sluice}, loadBalancerClass: nlb, loadBalancerSourceRanges: [10.0.0.0/8], externalTrafficPolicy: Local}
---
apiVersion: v1
kind: Service
metadata: {namespace: shop, name: api}
spec: {ports: [{port: 80}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: shop, name: web}
spec:
  gatewayClassName: sluice
  addresses: [{value: 192.0.2.9}]
  allowedListeners: {namespaces: {from: Same}}
  infrastructure:
    labels: {team: shop, service.kubernetes.io/service-proxy-name: none}
    annotations: {example.com/cost: "1", service.beta.kubernetes.io/aws-load-balancer-scheme: internet-facing, metallb.io/allow-shared-ip: proxy}
  listeners:
  - {name: a, port: 80, protocol: HTTP, hostname: a.example}
  - {name: plain, port: 81, protocol: HTTP}
  - {name: secure, port: 81, protocol: TLS, tls: {mode: Passthrough}}
  - {name: sctp, port: 82, protocol: SCTP}
  - {name: https, port: 443, protocol: HTTPS, tls: {certificateRefs: [{name: missing}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {namespace: shop, name: more}
spec:
  parentRef: {name: web}
  listeners:
  - {name: a, port: 80, protocol: HTTP, hostname: a.example}
  - {name: b, port: 80, protocol: HTTP, hostname: b.example}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ListenerSet
metadata: {namespace: bank, name: stranger}
spec: {parentRef: {name: web, namespace: shop}, listeners: [{name: c, port: 80, protocol: HTTP}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: both}
spec:
  parentRefs: [{name: web, sectionName: a}, {name: web, port: 80}, {kind: ListenerSet, name: more, sectionName: b}]
  rules: [{backendRefs: [{name: api, port: 80}]}]
