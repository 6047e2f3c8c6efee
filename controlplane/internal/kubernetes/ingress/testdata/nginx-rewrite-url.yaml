apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: all
  annotations:
    nginx.ingress.kubernetes.io/rewrite-target: "https://new.test/$1"
spec:
  ingressClassName: sluice
  rules:
  - host: "a.test"
    http:
      paths:
      - {path: "/(.*)", pathType: ImplementationSpecific, backend: {service: {name: none, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: prefix
  annotations:
    nginx.ingress.kubernetes.io/rewrite-target: "http://new.test:8080/new/$2"
spec:
  ingressClassName: sluice
  rules:
  - host: "b.test"
    http:
      paths:
      - {path: "/old(/|$)(.*)", pathType: ImplementationSpecific, backend: {service: {name: none, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: fixed
  annotations:
    nginx.ingress.kubernetes.io/rewrite-target: "https://new.test"
spec:
  ingressClassName: sluice
  rules:
  - host: "c.test"
    http:
      paths:
      - {path: "/old", pathType: ImplementationSpecific, backend: {service: {name: none, port: {number: 80}}}}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: any-group
  annotations:
    nginx.ingress.kubernetes.io/rewrite-target: "https://new.test/$1/x"
spec:
  ingressClassName: sluice
  rules:
  - host: "d.test"
    http:
      paths:
      - {path: "/(a|b)", pathType: ImplementationSpecific, backend: {service: {name: none, port: {number: 80}}}}
