# One control plane and a scaled set of data planes. See docs/kubernetes/kubernetes.md for how to install it:
#
#   sluice-controlplane hybrid gen_cert cluster.crt cluster.key
#   kubectl apply -f namespace.yaml
#   kubectl -n sluice create secret generic sluice-cluster --from-file=tls.crt=cluster.crt --from-file=tls.key=cluster.key
#   kubectl apply -k .
#   kubectl -n sluice exec sluice-controlplane-0 -- sluice admin-token create me role=admin
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: sluice
labels:
  - includeSelectors: false
    includeTemplates: true
    pairs:
      app.kubernetes.io/part-of: sluice
resources:
  - namespace.yaml
  - controlplane.yaml
  - dataplane.yaml
  - networkpolicy.yaml
# A change of a setting rolls the pods, because the names of these have a hash.
configMapGenerator:
  - name: sluice-controlplane
    literals:
      - SLUICE_ADMIN_LISTEN=0.0.0.0:8001
      - SLUICE_STATUS_LISTEN=0.0.0.0:8006
      - SLUICE_CLUSTER_LISTEN=0.0.0.0:8005
      - SLUICE_CLUSTER_CERT=/etc/sluice/cluster/tls.crt
      - SLUICE_CLUSTER_CERT_KEY=/etc/sluice/cluster/tls.key
      - SLUICE_ENFORCE_RBAC=on
      - SLUICE_ADMIN_GUI_URL=http://localhost:8002,http://127.0.0.1:8002
      - SLUICE_LOG_FORMAT=json
      - GOMEMLIMIT=460MiB
  - name: sluice-dataplane
    literals:
      - SLUICE_CLUSTER_CONTROL_PLANE=sluice-controlplane:8005
      - SLUICE_CLUSTER_CERT=/etc/sluice/cluster/tls.crt
      - SLUICE_CLUSTER_CERT_KEY=/etc/sluice/cluster/tls.key
      - SLUICE_STATUS_LISTEN=0.0.0.0:8007
      - SLUICE_PROXY_LISTEN=0.0.0.0:8000 reuseport backlog=16384, 0.0.0.0:8443 http2 ssl reuseport backlog=16384
      - SLUICE_PORT_MAPS=80:8000, 443:8443
      - SLUICE_CLUSTER_PEER_LISTEN=0.0.0.0:8008
      - SLUICE_CLUSTER_PEERS=sluice-peers:8008
      - SLUICE_PROXY_ACCESS_LOG=/dev/stdout
      # terminationGracePeriodSeconds minus preStop, minus 10 s to flush logs.
      - SLUICE_NGINX_MAIN_WORKER_SHUTDOWN_TIMEOUT=20s
      - SLUICE_LOG_FORMAT=json
      - GOMEMLIMIT=920MiB
images:
  - name: sluice/controlplane
    newTag: 0.13.0-dev
  - name: sluice/dataplane
    newTag: 0.13.0-dev
