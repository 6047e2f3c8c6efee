{kind: Service, metadata: {name: web}, spec: {ports: [{port: 80}]}}
---
{kind: Service, metadata: {name: pages}, spec: {clusterIP: 10.96.0.9, ports: [{port: 8080}]}}
---
kind: Ingress
metadata:
  name: owner
  annotations:
    nginx.ingress.kubernetes.io/server-snippet: |
      location ~* "/metrics$" { deny all; }
      gzip on;
spec:
  ingressClassName: sluice
  rules: [{host: shared.test, http: {paths: [{path: "/a", pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
---
kind: Ingress
metadata:
  name: sibling
spec:
  ingressClassName: sluice
  rules: [{host: shared.test, http: {paths: [{path: "/b", pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
---
kind: Ingress
metadata:
  name: refused
  annotations:
    nginx.ingress.kubernetes.io/server-snippet: |
      root /srv;
spec:
  ingressClassName: sluice
  rules: [{host: closed.test, http: {paths: [{path: "/a", pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
---
kind: Ingress
metadata:
  name: refused-sibling
spec:
  ingressClassName: sluice
  rules: [{host: closed.test, http: {paths: [{path: "/b", pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
---
kind: Ingress
metadata:
  name: auth
  annotations:
    nginx.ingress.kubernetes.io/auth-url: "http://auth.$namespace.svc/$service_name"
    nginx.ingress.kubernetes.io/auth-snippet: |
      proxy_set_header X-Forwarded-Host $http_host;
      proxy_set_header X-App shop;
    nginx.ingress.kubernetes.io/configuration-snippet: |
      auth_request_set $user $upstream_http_x_user;
      proxy_set_header Remote-User $user;
      proxy_set_header Upgrade $http_upgrade;
      proxy_read_timeout 1h;
      client_max_body_size 5m;
spec:
  ingressClassName: sluice
  rules: [{host: auth.test, http: {paths: [{path: "/", pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
---
kind: Ingress
metadata:
  name: variables
  annotations:
    nginx.ingress.kubernetes.io/rewrite-target: "/$2?version=$1"
    nginx.ingress.kubernetes.io/upstream-vhost: "$service_name.$namespace.svc"
    nginx.ingress.kubernetes.io/x-forwarded-prefix: "/$1"
    nginx.ingress.kubernetes.io/upstream-hash-by: "$host$cookie_id"
spec:
  ingressClassName: sluice
  rules: [{host: variables.test, http: {paths: [{path: "/(v1)/(.*)", pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
---
kind: Ingress
metadata:
  name: redirect
  annotations:
    nginx.ingress.kubernetes.io/permanent-redirect: "$scheme://www.$host$request_uri"
spec:
  ingressClassName: sluice
  rules: [{host: redirect.test, http: {paths: [{path: "/", pathType: Prefix, backend: {service: {name: missing, port: {number: 80}}}}]}}]
---
kind: Ingress
metadata:
  name: errors
  annotations:
    nginx.ingress.kubernetes.io/default-backend: "pages"
    nginx.ingress.kubernetes.io/custom-http-errors: "404,503"
    nginx.ingress.kubernetes.io/limit-connections: "2"
    nginx.ingress.kubernetes.io/proxy-buffer-size: "16k"
spec:
  ingressClassName: sluice
  rules: [{host: errors.test, http: {paths: [{path: "/", pathType: Prefix, backend: {service: {name: web, port: {number: 80}}}}]}}]
