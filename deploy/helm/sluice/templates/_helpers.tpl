{{/* 39 characters leave room for the suffixes of Services. */}}
{{- define "sluice.name" -}}
{{- $name := ternary .Release.Name (printf "%s-sluice" .Release.Name) (contains "sluice" .Release.Name) -}}
{{- .Values.fullnameOverride | default $name | replace "." "-" | trunc 39 | trimSuffix "-" -}}
{{- end -}}

{{/* Takes the root context and an object's name. */}}
{{- define "sluice.metadata" -}}
{{- $ := first . -}}
name: {{ last . }}
namespace: {{ $.Release.Namespace | quote }}
labels:
  app.kubernetes.io/part-of: sluice
  app.kubernetes.io/instance: {{ $.Release.Name | quote }}
  app.kubernetes.io/version: {{ $.Chart.AppVersion | quote }}
  app.kubernetes.io/managed-by: {{ $.Release.Service }}
{{- end -}}

{{/* The controller's values as YAML. `helm upgrade --reuse-values` from a chart without them leaves out their defaults. */}}
{{- define "sluice.controller" -}}
{{- $defaults := dict "ingressClass" "sluice" "gatewayClass" "sluice" "createClasses" true "createCRDs" true "publishStatus" true -}}
{{- $controller := mergeOverwrite $defaults (.Values.controller | default dict) -}}
{{- $ports := $controller.gatewayPorts | default (ternary "20000-29999" "10000-19999" (.Values.dataPlane.hostNetwork | default false)) -}}
{{- $_ := set $controller "firstPort" (splitList "-" $ports | first | int) -}}
{{- set $controller "lastPort" (splitList "-" $ports | last | int) | toYaml -}}
{{- end -}}

{{/* The ports for client traffic, as a YAML list. "portName" is the container port's name, and "targetPort" the one that the Service leads to. */}}
{{- define "sluice.proxyPorts" -}}
{{- $ports := include "sluice.defaultProxyPorts" . | fromYamlArray }}
{{- $old := (.Values.inPlace).ports | default dict }}
{{- range $ports }}
{{- $leadsTo := .leadsTo | default .target }}
{{- $_ := set . "portName" (dig .target "name" .target $old) }}
{{- $_ := set . "targetPort" (dig $leadsTo "name" $leadsTo $old) }}
{{- $_ := set . "containerPort" (dig .target "containerPort" .containerPort $old) }}
{{- end }}
{{- toJson $ports }}
{{- end -}}

{{/*
Those ports before inPlace.ports applies. "service" is the suffix of the Service's name, "target" identifies the container
port, and "setting" and "flags" say how the data plane listens. "leadsTo" sends the Service's port to another target.
*/}}
{{- define "sluice.defaultProxyPorts" -}}
{{- $proxy := .Values.proxy }}
{{- $onHost := .Values.dataPlane.hostNetwork | default false }}
{{- $tls := ternary $proxy.httpsPort 8443 $onHost }}
{{- $redirects := and $proxy.redirectPort (ne (toString $proxy.httpTarget) "http") }}
{{- $common := print (ternary "proxy_protocol " "" ($proxy.proxyProtocol | default false)) "reuseport backlog=16384" }}
- {service: proxy, name: http, target: proxy, protocol: TCP, port: {{ $proxy.httpPort }}, containerPort: {{ ternary $proxy.httpPort 8000 $onHost }},
   nodePort: {{ int $proxy.httpNodePort }}, setting: proxy_listen, flags: {{ $common }}{{ if $redirects }}, leadsTo: proxy-redirect{{ end }}}
- {service: proxy, name: https, target: proxy-tls, protocol: TCP, port: {{ $proxy.httpsPort }}, containerPort: {{ $tls }},
   nodePort: {{ int $proxy.httpsNodePort }}, setting: proxy_listen, flags: {{ if dig "http2" true $proxy }}http2 {{ end }}ssl {{ $common }}
   {{- if eq (toString $proxy.httpsTarget) "http" }}, leadsTo: proxy{{ end }}}
{{- with $proxy.redirectPort }}
- {name: redirect, target: proxy-redirect, protocol: TCP, containerPort: {{ . }}, setting: proxy_listen, flags: {{ $common }}}
{{- end }}
{{- if $proxy.http3 }}
- {service: proxy, name: http3, target: proxy-quic, protocol: UDP, port: {{ $proxy.httpsPort }}, containerPort: {{ $tls }},
   nodePort: {{ int $proxy.httpsNodePort }}, setting: proxy_listen, flags: quic}
{{- end }}
{{- range $proxy.streams }}
{{- $protocol := .protocol | default "TCP" }}
{{- $udp := eq $protocol "UDP" }}
{{- $name := printf "%s-%d" (lower $protocol) (int .port) }}
- {service: {{ ternary "proxy-udp" "proxy" (and $udp (dig "separateUDP" true $proxy)) }}, name: {{ $name }}, target: {{ $name }}, protocol: {{ ternary "UDP" "TCP" $udp }}, port: {{ .port }},
   containerPort: {{ .containerPort | default .port }}, nodePort: {{ int .nodePort }}, setting: stream_listen,
   flags: {{ print (get (dict "TLS" "ssl" "UDP" "udp") $protocol) (ternary " proxy_protocol" "" (.proxyProtocol | default false)) | trim | quote }}}
{{- end }}
{{- end -}}

{{/* The workloads of the mode, as a YAML list. "control" and "data" tell which planes one runs. */}}
{{- define "sluice.workloads" -}}
{{- $workloads := include "sluice.defaultWorkloads" . | fromYamlArray }}
{{- range $workloads }}{{ $_ := include "sluice.followListeners" (list $ .) }}{{ end }}
{{- toJson $workloads }}
{{- end -}}

{{/* The workloads with the ports that they have unless a setting moves a listener. */}}
{{- define "sluice.defaultWorkloads" -}}
{{- $single := eq .Values.mode "single" -}}
{{- $replicated := has .Values.mode (list "ha" "stateless") -}}
{{- range ternary (list "gateway") (list "controlplane" "dataplane") $single }}
{{- $control := ne . "dataplane" }}
{{- $data := ne . "controlplane" }}
{{- $values := ternary $.Values.dataPlane $.Values.controlPlane $data }}
{{- /* DB-less single-process pods share no state, so they get neither a volume nor an Admin API. */}}
{{- $admin := and $control (not (and $single $.Values.declarativeConfig)) }}
{{- $drain := $values.drainSeconds | default 0 }}
{{- $gracePeriod := $values.terminationGracePeriodSeconds | default (add $drain 30) | int }}
- name: {{ include "sluice.name" $ }}-{{ . }}
  component: {{ . }}
  image: {{ ternary "sluice" . $single }}
  control: {{ $control }}
  data: {{ $data }}
  admin: {{ $admin }}
  controller: {{ and $control (($.Values.controller).enabled | default false) }}
  stateful: {{ and $admin (not $replicated) }}
  elected: {{ and $control (eq $.Values.mode "stateless") }}
  claim: state-{{ include "sluice.name" $ }}-{{ . }}-0
  kind: {{ $values.kind | default "Deployment" }}
  replicas: {{ $values.replicas | default (ternary (ternary 2 1 $replicated) 3 $control) }}
  autoscaled: {{ and $data $.Values.dataPlane.autoscaling.enabled }}
  gracePeriod: {{ $gracePeriod }}
  shutdownTimeout: {{ sub $gracePeriod (add $drain 10) }}
  values: {{ toJson $values }}
  {{- range $key := list "extraEnv" "envFrom" }}
  {{ $key }}: {{ concat (and $single (get $.Values.controlPlane $key) | default list) (get $values $key | default list) | default list | toJson }}
  {{- end }}
  selector:
    {{- if and $data ($.Values.inPlace).enabled }}
    {{- /* The old controller's Service needs the usual keys for its own values. */}}
    sluice/dataplane: {{ include "sluice.name" $ | quote }}
    {{- else }}
    app.kubernetes.io/name: sluice-{{ . }}
    app.kubernetes.io/instance: {{ $.Release.Name | quote }}
    {{- end }}
  proxyPorts: {{ ternary (include "sluice.proxyPorts" $ | fromYamlArray) list $data | toJson }}
  ports:
    status: {{ ternary 8007 8006 $data }}
    {{- if $admin }}
    admin: 8001
    gui: 8002
    {{- end }}
    {{- if and $control (($.Values.controller).webhook).enabled }}
    webhook: 8009
    {{- end }}
    {{- if not $data }}
    cluster: 8005
    {{- else if and (not $single) $.Values.cluster.peers }}
    peer: 8008
    {{- end }}
{{- end }}
{{- end -}}

{{/* The Secret with the cluster certificate. cert-manager's has another name, because Helm deletes the generated one. */}}
{{- define "sluice.clusterSecret" -}}
{{- .Values.cluster.existingSecret | default (print (include "sluice.name" .) (ternary "-cluster-tls" "-cluster" ((.Values.certManager).cluster | default false))) -}}
{{- end -}}

{{/*
The format of a listen address, for printf with the port. If a Service asks for IPv6, the pod's own address may be of either
family, so each socket serves both. Otherwise pods stay on IPv4: their IPv6 addresses may be public, and no rule may cover them.
*/}}
{{- define "sluice.listenFormat" -}}
{{- $ipv6 := false }}
{{- range append (values ($.Values.proxy.extraServices | default dict)) $.Values.proxy }}
{{- if or (has "IPv6" (.ipFamilies | default list)) (hasSuffix "DualStack" (toString .ipFamilyPolicy)) }}{{ $ipv6 = true }}{{ end }}
{{- end }}
{{- ternary "[::]:%v ipv6only=off" "0.0.0.0:%v" $ipv6 }}
{{- end -}}

{{/* Takes the root context and a workload. */}}
{{- define "sluice.defaultSettings" -}}
{{- $ := first . }}{{ $w := last . -}}
{{- $listen := include "sluice.listenFormat" $ -}}
log_format: json
{{- /* No NetworkPolicy protects the node's network, and the status API shows its targets and metrics. */}}
status_listen: {{ printf (ternary "127.0.0.1:%v" $listen (and ($w.values.hostNetwork | default false) (not $.Values.serviceMonitor.enabled))) $w.ports.status | quote }}
{{- if ne $.Values.mode "single" }}
cluster_cert: /etc/sluice/cluster/tls.crt
cluster_cert_key: /etc/sluice/cluster/tls.key
{{- end }}
{{- if $w.admin }}
enforce_rbac: "on"
admin_listen: {{ printf $listen $w.ports.admin | quote }}
admin_gui_listen: {{ printf $listen $w.ports.gui | quote }}
admin_gui_url: {{ $.Values.admin.guiURL | quote }}
admin_gui_api_url: {{ $.Values.admin.apiURL | quote }}
{{- else if $w.control }}
admin_listen: "off"
admin_gui_listen: "off"
{{- else }}
cluster_control_plane: {{ include "sluice.name" $ }}-controlplane:{{ (include "sluice.workloads" $ | fromYamlArray | first).ports.cluster }}
{{- end }}
{{- if and $w.control $.Values.declarativeConfig }}
database: "off"
declarative_config: /etc/sluice/config/kong.yml
{{- end }}
{{- if $w.elected }}
database: "off"
kubernetes_lease: {{ $.Release.Namespace }}/{{ $w.name }}
{{- end }}
{{- if $w.controller }}
{{- $controller := include "sluice.controller" $ | fromYaml }}
kubernetes_controller: "on"
ingress_class: {{ quote $controller.ingressClass }}
{{- with $controller.nginxConfigMap }}
kubernetes_nginx_configmap: {{ quote . }}
{{- end }}
kubernetes_namespaces: {{ join "," $controller.namespaces | quote }}
kubernetes_trusted_namespaces: {{ join "," $controller.trustedNamespaces | quote }}
{{- if $controller.bindHosts }}
kubernetes_bind_hosts: "on"
{{- end }}
{{- if $controller.withoutClass }}
kubernetes_without_class: "on"
{{- end }}
{{- with $controller.annotations }}
kubernetes_annotations: {{ quote . }}
{{- end }}
{{- if $controller.nginxModSecurity }}
kubernetes_nginx_modsecurity: "on"
{{- end }}
{{- with $controller.nginxRealIP }}
kubernetes_nginx_real_ip: {{ quote . }}
{{- end }}
kubernetes_class_aliases: {{ join "," $controller.classAliases | quote }}
kubernetes_default_certificate: {{ quote $controller.defaultCertificate }}
kubernetes_default_backend: {{ quote $controller.defaultBackend }}
{{- if $controller.publishStatus }}
kubernetes_proxy_service: {{ $.Release.Namespace }}/{{ ($.Values.inPlace).service | default (print (include "sluice.name" $) "-proxy") }}
kubernetes_status_addresses: {{ join "," $controller.statusAddresses | quote }}
{{- end }}
{{- with $controller.tcpServices }}
kubernetes_tcp_services: {{ quote . }}
{{- end }}
{{- with $controller.udpServices }}
kubernetes_udp_services: {{ quote . }}
{{- end }}
kubernetes_gateway_ports: {{ $controller.firstPort }}-{{ $controller.lastPort }}
{{- end }}
{{- if $w.data }}
{{- $lists := dict }}
{{- range $w.proxyPorts }}
{{- $listener := print (printf $listen (int .containerPort)) " " .flags | trim }}
{{- $_ := set $lists .setting (append (get $lists .setting | default list) $listener) }}
{{- if and .port (eq .setting "proxy_listen") }}
{{- $_ := set $lists "port_maps" (append ($lists.port_maps | default list) (printf "%d:%d" (int .port) (int .containerPort)) | uniq) }}
{{- end }}
{{- end }}
{{- range $setting, $list := $lists }}
{{ $setting }}: {{ join ", " $list | quote }}
{{- end }}
proxy_access_log: /dev/stdout
{{- if $lists.stream_listen }}
proxy_stream_access_log: /dev/stdout basic
{{- end }}
nginx_main_worker_shutdown_timeout: {{ int $w.shutdownTimeout }}s
{{- if (($.Values.certManager).proxy).dnsNames }}
ssl_cert: /etc/sluice/proxy/tls.crt
ssl_cert_key: /etc/sluice/proxy/tls.key
ssl_cert_watch: "on"
{{- end }}
{{- end }}
{{- with $w.ports.webhook }}
kubernetes_webhook_listen: {{ printf $listen . | quote }}
kubernetes_webhook_cert: /etc/sluice/webhook/tls.crt
kubernetes_webhook_cert_key: /etc/sluice/webhook/tls.key
{{- end }}
{{- with $w.ports.peer }}
cluster_peer_listen: {{ printf $listen . | quote }}
cluster_peers: {{ include "sluice.name" $ }}-peers:{{ . }}
{{- end }}
{{- end -}}
