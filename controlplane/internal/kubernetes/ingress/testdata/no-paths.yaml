{apiVersion: v1, kind: Service, metadata: {name: web}, spec: {ports: [{name: http, port: 80}]}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: default-backend
spec:
  ingressClassName: sluice
  defaultBackend: {service: {name: web, port: {number: 80}}}
  rules:
  - host: "a.test"
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: moved
  annotations:
    nginx.ingress.kubernetes.io/permanent-redirect: "https://new.test"
spec:
  ingressClassName: sluice
  rules:
  - host: "b.test"
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: restricted
  annotations:
    nginx.ingress.kubernetes.io/auth-url: "http://auth.test/check"
spec:
  ingressClassName: sluice
  rules:
  - host: "c.test"
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: plain
spec:
  ingressClassName: sluice
  rules:
  - host: "d.test"
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: snippet
  annotations:
    nginx.ingress.kubernetes.io/server-snippet: "root /srv;"
spec:
  ingressClassName: sluice
  rules:
  - host: "e.test"
