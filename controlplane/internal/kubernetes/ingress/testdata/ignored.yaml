{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{name: http, port: 80}]}}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: sluice}
spec: {controller: ingress-controllers.konghq.com/kong, parameters: {kind: IngressClassParameters, name: legacy}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: foreign
  annotations:
    ingress.kubernetes.io/rewrite-target: "/"
    kubernetes.io/ingress.allow-http: "false"
    nginx.org/rewrites: "a"
    cert-manager.io/issuer: "a"
spec:
  ingressClassName: sluice
  rules:
  - host: "www.a.test"
    http:
      paths:
      - {path: "/", pathType: ImplementationSpecific, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: taken
  annotations:
    nginx.ingress.kubernetes.io/from-to-www-redirect: "true"
    nginx.ingress.kubernetes.io/server-alias: "www.a.test,~regex"
spec:
  ingressClassName: sluice
  rules:
  - host: "a.test"
    http:
      paths:
      - {path: "/", pathType: ImplementationSpecific, backend: {service: {name: web, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: no-rules
  annotations:
    nginx.ingress.kubernetes.io/from-to-www-redirect: "true"
    nginx.ingress.kubernetes.io/server-alias: "b.test"
    nginx.ingress.kubernetes.io/app-root: "/app"
    nginx.ingress.kubernetes.io/rewrite-target: "/"
spec:
  ingressClassName: sluice
  defaultBackend: {service: {name: web, port: {number: 80}}}
