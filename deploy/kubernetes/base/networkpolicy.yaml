# Data planes reach the control plane's stream, and nobody else does. The Admin API is for pods with the label
# sluice/admin: "true" in this namespace, metrics for namespaces with the label sluice/metrics: "true". Probes of the
# kubelet come from the node, which policies let through.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: sluice-controlplane
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: sluice-controlplane
  policyTypes: [Ingress]
  ingress:
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: sluice-dataplane
      ports:
        - port: cluster
    - from:
        - podSelector:
            matchLabels:
              sluice/admin: "true"
      ports:
        - port: admin
    - from:
        - namespaceSelector:
            matchLabels:
              sluice/metrics: "true"
      ports:
        - port: status
---
# Clients of the data planes come from everywhere, and their upstreams may be everywhere.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: sluice-dataplane
spec:
  podSelector:
    matchLabels:
      app.kubernetes.io/name: sluice-dataplane
  policyTypes: [Ingress]
  ingress:
    - ports:
        - port: proxy
        - port: proxy-tls
    - from:
        - podSelector:
            matchLabels:
              app.kubernetes.io/name: sluice-dataplane
      ports:
        - port: peer
    - from:
        - namespaceSelector:
            matchLabels:
              sluice/metrics: "true"
      ports:
        - port: status
