# hybrid: one control plane with a persistent volume, and data planes.
# ha:     several control planes on PostgreSQL (see store), and data planes.
# single: both planes in one process. Its pods take the dataPlane values, plus
#         the settings, extraEnv and envFrom of controlPlane.
# stateless: several control planes without a store, and data planes. Kubernetes
#         objects are the whole configuration, so it requires controller.enabled.
mode: hybrid

# Prefix of all object names. Default: the release name, with "-sluice" unless it contains that.
fullnameOverride: ""

image:
  # Images are REGISTRY/controlplane, REGISTRY/dataplane and REGISTRY/sluice.
  registry: sluice
  # Default: the chart's appVersion.
  tag: ""
  # The tag of one plane, in place of tag, such as {dataplane: "0.12.0"} to upgrade the control plane first.
  tags: {}
  # Digests that pin the images, such as {controlplane: "sha256:...", dataplane: "sha256:..."}.
  digests: {}
  pullPolicy: IfNotPresent
  pullSecrets: []

# Settings of both planes, named as in kong.conf. They override the chart's own.
# They are in the pod's spec, except keys, passwords, tokens and values over 4 KiB, which are in a Secret.
# The container ports follow listeners such as proxy_listen.
settings: {}

# A declarative configuration, as text or as a map. It turns on DB-less mode (database = off).
declarativeConfig: ""

# Lua plugins by name, mounted and enabled on both planes:
#   my-auth:
#     configMap: my-auth    # has the keys handler.lua and schema.lua
#     secret: my-auth       # instead of configMap
#     items: []             # optional {key, path} pairs, for subdirectories
luaPlugins: {}

# Configures the gateway from Ingresses, the Gateway API and Kong's custom resources.
controller:
  enabled: false
  # The class of the Ingresses and of Kong's resources to serve.
  ingressClass: sluice
  # Makes it the class of Ingresses that name none.
  defaultIngressClass: false
  # Serves Ingresses that name no class, without making it the default class.
  withoutClass: false
  # Further classes of Ingresses to serve.
  classAliases: []
  # The TLS Secret for hosts without a certificate, and the Service for requests without a route,
  # as namespace/name.
  defaultCertificate: ""
  defaultBackend: ""
  # Writes the proxy's address to Ingresses, and gives Gateways their Services. Turn it off while
  # another controller serves the class.
  publishStatus: true
  # The addresses or DNS names to write to Ingresses. Default: those of the proxy's Service.
  statusAddresses: []
  # ingress-nginx's tcp-services and udp-services ConfigMaps, as namespace/name. Each of their keys
  # must be a containerPort of proxy.streams.
  tcpServices: ""
  udpServices: ""
  # ingress-nginx's ConfigMap, as namespace/name. Its keys and ingress-nginx's defaults, such as HSTS
  # and the 1m body limit, then apply. Until a valid version has been read, all Ingresses refuse requests.
  nginxConfigMap: ""
  # With use-proxy-protocol and use-forwarded-headers, the source of the client's address:
  # proxy_protocol as up to ingress-nginx 1.12, or header as since 1.13. Default: auto.
  nginxRealIP: ""
  # Run ingress-nginx's ModSecurity annotations and keys in the firewall plugin. It costs CPU even if it
  # only detects. Without it, Ingresses that use them are refused.
  nginxModSecurity: false
  # Whose annotations apply on Ingresses and Services: kong or nginx. Default: all.
  annotations: ""
  # Other implementations' policies that the controller may list, by API group, to warn that it
  # does not enforce them. An empty list removes a group.
  policyResources:
    gateway.envoyproxy.io: [securitypolicies, backendtrafficpolicies, clienttrafficpolicies, envoyextensionpolicies, envoypatchpolicies]
    gateway.kgateway.dev: [trafficpolicies, httplistenerpolicies, listenerpolicies, backendconfigpolicies]
    gateway.networking.x-k8s.io: [xbackendtrafficpolicies]
    gateway.nginx.org: [clientsettingspolicies, observabilitypolicies, ratelimitpolicies, snippetspolicies, upstreamsettingspolicies]
    kuadrant.io: [authpolicies, ratelimitpolicies]
    networking.gke.io: [gcpbackendpolicies, gcpgatewaypolicies]
    security.istio.io: [authorizationpolicies, requestauthentications]
  # The GatewayClass to create if the cluster has the Gateway API's CRDs.
  gatewayClass: sluice
  # The namespaces to watch, which must exist. Default: all.
  namespaces: []
  # Namespaces whose KongPlugins may do all that a KongClusterPlugin may, or ["*"].
  trustedNamespaces: []
  # Binds each host of an Ingress to the first namespace that uses it.
  bindHosts: false
  # The data planes' ports that Gateway listeners are mapped to. Default: 10000-19999, or
  # 20000-29999 with dataPlane.hostNetwork, where Kubernetes itself uses ports near 10250.
  gatewayPorts: ""
  # Helm skips classes and CRDs that another owner installed. Argo CD and `helm template` cannot
  # see those, so turn these off if they exist.
  createClasses: true
  createCRDs: true
  # An admission webhook that refuses invalid objects when they are applied.
  webhook:
    enabled: false
    # A TLS Secret for NAME-webhook.NAMESPACE.svc. Default: generated once, which Argo CD cannot do.
    existingSecret: ""
    # Its CA as PEM. Default: cert-manager injects that of the Certificate with the Secret's name.
    caBundle: ""
    # NetworkPolicy peers that may call it. Default: all, because the API server's source address varies.
    from: []

store:
  # store_url for mode ha: either the URL, or a Secret that has it under the key "url".
  # Running pods follow a new user or password in that Secret.
  url: ""
  existingSecret: ""
  # The bbolt volume of the other modes. Size and class apply when the claim is created.
  size: 2Gi
  storageClass: ""
  # A PersistentVolumeClaim to use instead.
  existingClaim: ""
  # `helm template` prints a cluster-scoped admission policy that stops `kubectl apply --prune`
  # from deleting the chart's claim. It needs Kubernetes 1.30. Helm itself does not install it.
  pruneGuard: false

cluster:
  # Secret with the shared tls.crt and tls.key. Default: generated at install.
  existingSecret: ""
  # New data planes fetch the configuration from running ones while no control plane is reachable.
  peers: true

admin:
  # Secret with the first admin token under the key "token". Default: generated at install.
  existingSecret: ""
  # admin_gui_url: the web UI as browsers see it. The Admin API refuses other origins.
  guiURL: http://localhost:8002,http://127.0.0.1:8002
  # admin_gui_api_url: the Admin API as browsers see it.
  apiURL: ""

# The Service for client traffic. Its ports also set port_maps.
proxy:
  type: LoadBalancer
  labels: {}
  annotations: {}
  # Local preserves client addresses.
  externalTrafficPolicy: Local
  httpPort: 80
  httpsPort: 443
  # Default: chosen by Kubernetes.
  # httpNodePort: 30080
  # httpsNodePort: 30443
  # Serves HTTP/3 on httpsPort. The load balancer must support TCP and UDP in one Service.
  http3: false
  loadBalancerClass: ""
  loadBalancerSourceRanges: []
  loadBalancerIP: ""
  externalIPs: []
  # With IPv6 or a dual-stack policy, all listeners of all pods also serve IPv6. Set one of them
  # if IPv6 is the cluster's primary family.
  ipFamilies: []
  ipFamilyPolicy: ""
  # Other fields of the Service's spec, such as sessionAffinity.
  extraSpec: {}
  http2: true
  # Expects a PROXY header on the HTTP and HTTPS ports. To use its address, set real_ip_header and
  # nginx_proxy_set_real_ip_from in dataPlane.settings.
  proxyProtocol: false
  # "http" leads httpsPort to the plain listener, for a load balancer that terminates TLS.
  httpsTarget: https
  # Leads httpPort to another plain listener, for a server block in ingress-nginx's http-snippet.
  # redirectPort: 2443
  # "http" opens redirectPort without leading httpPort to it. A running release needs that step first.
  httpTarget: auto
  # Ports to leave out of the Service, such as http or tcp-5432.
  omitPorts: []
  # More Services, named NAME-proxy-KEY. They take the fields of a Service that are listed above.
  #   internal:
  #     type: LoadBalancer
  #     ports: [{name: https, port: 443, targetPort: proxy-tls}]    # or proxy, or a stream such as tcp-5432
  extraServices: {}
  # TCP, TLS and UDP ports for stream routes. They set stream_listen.
  #   - port: 53
  #     protocol: UDP          # TCP (default), TLS or UDP
  #     containerPort: 5353    # default: port; at least 1024
  #     nodePort: 30053        # optional
  #     proxyProtocol: false   # expects a PROXY header
  streams: []
  # UDP streams get a Service of their own, without loadBalancerIP and with these annotations added.
  separateUDP: true
  udpAnnotations: {}

# Runs the data planes in another controller's namespace, behind its Service.
# `sluice migrate --kubernetes --in-place` writes these values.
inPlace:
  # The chart selects its data planes by the label sluice/dataplane, so that dataPlane.podLabels can have
  # all labels of the old pods. Kubernetes refuses to change this for an installed release.
  enabled: false
  # The Service whose address the controller publishes. The chart never changes or deletes it.
  service: ""
  # The labels that the data planes lack to be selected by the old Services. join adds them.
  joinLabels: {}
  join: false
  # The old names and numbers of the container ports proxy, proxy-tls, proxy-redirect and those of streams:
  #   proxy: {name: http, containerPort: 80}
  ports: {}

# Certificates from cert-manager, which must be installed.
certManager:
  # Issues the cluster certificate, self-signed for ten years.
  cluster: false
  # Issues the proxy's default certificate (ssl_cert) if dnsNames is set.
  proxy:
    dnsNames: []
    # For example {kind: ClusterIssuer, name: letsencrypt}.
    issuerRef: {}

controlPlane:
  # Default: 2 in modes ha and stateless, otherwise 1.
  # replicas: 2
  # As for dataPlane.
  podDisruptionBudget: {}
  settings: {}
  # A memory limit in Mi or Gi sets GOMEMLIMIT to 90% of it.
  resources:
    requests: {cpu: 100m, memory: 128Mi}
    limits: {memory: 512Mi}
  # Of the Deployment or DaemonSet. Pods have podLabels and podAnnotations.
  labels: {}
  annotations: {}
  # Default: start one new pod, then stop an old one. A pod with a volume or host ports stops first.
  updateStrategy: {}
  # Default: 30 in mode stateless, otherwise 0.
  minReadySeconds: null
  # Merged over the chart's probes of /status and /status/ready.
  startupProbe: {}
  readinessProbe: {}
  livenessProbe: {}
  # Settings, the chart's included, override envFrom. SLUICE_ variables in extraEnv override both.
  envFrom: []
  extraEnv: []
  extraVolumes: []
  # A mount at /tmp replaces the chart's, an emptyDir of at most 1Gi.
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  serviceAccountAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  # Default: spread over zones and nodes where possible. labelSelector defaults to these pods.
  topologySpreadConstraints: []
  priorityClassName: ""
  initContainers: []
  # Merged over the chart's own, which meet the "restricted" standard with user 65532.
  # On OpenShift the chart leaves the user and groups to the cluster.
  podSecurityContext: {}
  securityContext: {}

dataPlane:
  # Deployment, or DaemonSet for one pod on each node.
  kind: Deployment
  # Publishes the ports of proxy on each pod's node.
  hostPorts: false
  # Listens on the ports of proxy in the node's network. Ports below 1024 require
  # podSecurityContext.runAsUser: 0.
  hostNetwork: false
  dnsConfig: {}
  hostAliases: []
  # Default: 1 in mode single, otherwise 3. With autoscaling this is the minimum.
  # replicas: 3
  autoscaling:
    enabled: false
    maxReplicas: 12
    targetCPUUtilization: 70
    # As in a HorizontalPodAutoscaler. metrics replaces targetCPUUtilization.
    metrics: []
    behavior: {}
  # minAvailable or maxUnavailable, and unhealthyPodEvictionPolicy; or enabled: false.
  # Default: maxUnavailable 1 for a Deployment without a volume.
  podDisruptionBudget: {}
  # How long a stopping pod keeps serving after it reports not ready.
  drainSeconds: 15
  # Requests in flight get what remains of this after drainSeconds and 10 s for flushing logs.
  # Raise it for long downloads and LLM streams. Default: drainSeconds + 30.
  # terminationGracePeriodSeconds: 45
  settings: {}
  resources:
    # auto is 200m, or 500m with autoscaling, whose target is a percentage of it.
    requests: {cpu: auto, memory: 256Mi}
    limits: {memory: 1Gi}
  labels: {}
  annotations: {}
  updateStrategy: {}
  minReadySeconds: 0
  startupProbe: {}
  readinessProbe: {}
  livenessProbe: {}
  envFrom: []
  extraEnv: []
  extraVolumes: []
  extraVolumeMounts: []
  podAnnotations: {}
  podLabels: {}
  serviceAccountAnnotations: {}
  nodeSelector: {}
  tolerations: []
  affinity: {}
  topologySpreadConstraints: []
  priorityClassName: ""
  initContainers: []
  podSecurityContext: {}
  securityContext: {}

# Requires the Prometheus Operator. Prometheus must match networkPolicy.metricsFrom.
serviceMonitor:
  enabled: false
  interval: 30s
  labels: {}

alerts:
  # Secret with alert_webhook_url under the key "url". Control planes read it when they start.
  # With networkPolicy.apiServer, another policy must let them reach the receiver.
  existingSecret: ""

# The alerts of files/sluice.rules.yml. Requires serviceMonitor.enabled.
prometheusRule:
  enabled: false
  labels: {}

# Who may reach the Admin API and the metrics. An empty list admits nobody.
networkPolicy:
  enabled: true
  adminFrom:
    - podSelector:
        matchLabels: {sluice/admin: "true"}
  metricsFrom:
    - namespaceSelector:
        matchLabels: {sluice/metrics: "true"}
  # The API server's addresses as CIDRs, from `kubectl get endpointslice kubernetes`. Set them if the
  # namespace denies egress by default. The controller's pods may then connect to DNS, to these
  # on ports 443 and 6443, and to whatever other policies allow.
  apiServer: []
  # Set it if another policy limits the data planes' egress. They may then connect to DNS, to the
  # release's pods, and to whatever other policies allow.
  dataPlaneEgress: false
  # Admits all clients to the proxy's ports. Turn it off to leave that to other policies.
  admitClients: true

# More objects to install, as maps or text. They are rendered as templates.
extraObjects: []
