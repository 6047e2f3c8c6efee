# Routes that are not valid refuse their requests, and say why.
apiVersion: gateway.networking.k8s.io/v1
kind: GatewayClass
metadata: {name: sluice}
spec: {controllerName: sluice-gateway.github.io/controller}
---
apiVersion: v1
kind: Service
metadata: {namespace: sluice, name: proxy, uid: "1"}
spec: {type: LoadBalancer, selector: {app: sluice}, ports: [{port: 80, targetPort: 8000}]}
status: {loadBalancer: {ingress: [{ip: 192.0.2.1}]}}
---
apiVersion: gateway.networking.k8s.io/v1
kind: Gateway
metadata: {namespace: shop, name: web, generation: 2}
spec: {gatewayClassName: sluice, listeners: [{name: http, port: 80, protocol: HTTP}]}
---
apiVersion: v1
kind: Service
metadata: {namespace: shop, name: api}
spec: {ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {namespace: bank, name: db}
spec: {ports: [{port: 80}]}
---
apiVersion: v1
kind: Service
metadata: {namespace: bank, name: open}
spec: {ports: [{port: 80}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: ReferenceGrant
metadata: {namespace: bank, name: open}
spec: {from: [{group: gateway.networking.k8s.io, kind: HTTPRoute, namespace: shop}], to: [{group: "", kind: Service, name: open}]}
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: backends}
spec:
  parentRefs: [{name: web}]
  rules: [{backendRefs: [{name: db, namespace: bank, port: 80}, {name: open, namespace: bank, port: 80}, {name: missing, port: 80}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: plugin, annotations: {konghq.com/plugins: missing}}
spec:
  parentRefs: [{name: web}]
  rules: [{backendRefs: [{name: api, port: 80}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: misspelled, annotations: {konghq.com/plugin: auth}}
spec:
  parentRefs: [{name: web}]
  rules: [{backendRefs: [{name: api, port: 80}]}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: partly}
spec:
  parentRefs: [{name: web}]
  rules:
  - {matches: [{path: {value: /a}}], backendRefs: [{name: api, port: 80}]}
  - {matches: [{path: {value: /b}}], filters: [{type: ExternalAuth, externalAuth: {}}], backendRefs: [{name: api, port: 80}]}
  - {matches: [{path: {value: /c}}], retry: {attempts: 101}, backendRefs: [{name: api, port: 80}]}
  - {matches: [{path: {value: /d}}], filters: [{type: RequestHeaderModifier, requestHeaderModifier: {remove: [Connection]}}], backendRefs: [{name: api, port: 80}]}
  - {matches: [{path: {type: RegularExpression, value: "/e/("}}], backendRefs: [{name: api, port: 80}]}
  - matches: [{path: {type: RegularExpression, value: "/admin/x("}}]
    filters: [{type: ExtensionRef, extensionRef: {group: example.com, kind: Auth, name: a}}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: bank, name: stranger}
spec:
  parentRefs: [{name: web, namespace: shop}, {name: web, namespace: shop, sectionName: other}]
  rules: [{}]
---
apiVersion: gateway.networking.k8s.io/v1
kind: HTTPRoute
metadata: {namespace: shop, name: moved}
spec:
  parentRefs: [{name: theirs}, {name: kong}]
  rules: [{backendRefs: [{name: api, port: 80}]}]
status:
  parents:
  - {parentRef: {name: deleted}, controllerName: sluice-gateway.github.io/controller, conditions: []}
  - {parentRef: {name: theirs}, controllerName: example.com/controller, conditions: []}
  - {parentRef: {name: kong}, controllerName: konghq.com/kic-gateway-controller, conditions: []}
