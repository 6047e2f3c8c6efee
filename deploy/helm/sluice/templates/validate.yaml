{{- /* Rules that involve several values. values.schema.json has the others. */ -}}
{{- $postgres := or .Values.store.url .Values.store.existingSecret }}
{{- if and (eq .Values.mode "ha") (not $postgres) }}
{{- fail "mode ha requires store.url or store.existingSecret" }}
{{- else if and (ne .Values.mode "ha") $postgres }}
{{- fail "store.url and store.existingSecret require mode ha" }}
{{- else if and .Values.store.url .Values.store.existingSecret }}
{{- fail "set only one of store.url and store.existingSecret" }}
{{- else if or (.Values.settings).store_url (.Values.controlPlane.settings).store_url }}
{{- fail "store_url is a secret: set mode ha with store.url or store.existingSecret instead" }}
{{- else if and (has .Values.mode (list "hybrid" "single")) (gt (int .Values.controlPlane.replicas) 1) }}
{{- fail "controlPlane.replicas above 1 requires mode ha or stateless" }}
{{- else if eq (int .Values.proxy.httpPort) (int .Values.proxy.httpsPort) }}
{{- fail "proxy.httpPort and proxy.httpsPort must differ" }}
{{- else if and (ne .Values.proxy.type "LoadBalancer") (or .Values.proxy.loadBalancerClass .Values.proxy.loadBalancerSourceRanges) }}
{{- fail "proxy.loadBalancerClass and proxy.loadBalancerSourceRanges require proxy.type LoadBalancer" }}
{{- else if and (ne .Values.proxy.type "LoadBalancer") .Values.proxy.loadBalancerIP }}
{{- fail "proxy.loadBalancerIP requires proxy.type LoadBalancer" }}
{{- else if and .Values.proxy.loadBalancerSourceRanges (or .Values.dataPlane.hostNetwork .Values.dataPlane.hostPorts) }}
{{- fail "proxy.loadBalancerSourceRanges would not restrict the ports that dataPlane.hostNetwork or dataPlane.hostPorts open on the nodes" }}
{{- else if and .Values.dataPlane.hostNetwork .Values.dataPlane.hostPorts }}
{{- fail "set only one of dataPlane.hostNetwork and dataPlane.hostPorts" }}
{{- else if and (.Values.certManager).cluster (or .Values.cluster.existingSecret (eq .Values.mode "single")) }}
{{- fail "certManager.cluster cannot be combined with cluster.existingSecret or mode single" }}
{{- else if ne (empty ((.Values.certManager).proxy).dnsNames) (empty (((.Values.certManager).proxy).issuerRef).name) }}
{{- fail "certManager.proxy requires both dnsNames and issuerRef.name" }}
{{- else if and .Values.networkPolicy.apiServer (not (and .Values.networkPolicy.enabled (.Values.controller).enabled)) }}
{{- fail "networkPolicy.apiServer requires networkPolicy.enabled and controller.enabled" }}
{{- else if and .Values.networkPolicy.dataPlaneEgress (or (not .Values.networkPolicy.enabled) (eq .Values.mode "single")) }}
{{- fail "networkPolicy.dataPlaneEgress requires networkPolicy.enabled, and another mode than single" }}
{{- end }}

{{- /* These settings must agree with RBAC, Services or volumes, so only the value named here may set them. */}}
{{- $derived := dict "kubernetes_controller" "controller.enabled" "ingress_class" "controller.ingressClass" "kubernetes_namespaces" "controller.namespaces" "kubernetes_gateway_ports" "controller.gatewayPorts" }}
{{- $_ := set $derived "kubernetes_lease" "mode stateless" }}
{{- if eq .Values.mode "stateless" }}{{ $_ := set $derived "cluster_advertise" "mode stateless" }}{{ end }}
{{- if .Values.proxy.streams }}{{ $_ := set $derived "stream_listen" "proxy.streams" }}{{ end }}
{{- if ((.Values.certManager).proxy).dnsNames }}{{ $_ := set $derived "ssl_cert" "certManager.proxy" }}{{ end }}
{{- range $setting, $value := $derived }}
{{- range compact (list $.Values.settings $.Values.controlPlane.settings $.Values.dataPlane.settings) }}
{{- if hasKey . $setting }}{{ fail (printf "remove the setting %s: %s sets it" $setting $value) }}{{ end }}
{{- end }}
{{- end }}

{{- $controller := include "sluice.controller" . | fromYaml }}
{{- $first := int $controller.firstPort }}{{ $last := int $controller.lastPort }}
{{- if or (lt $first 1024) (gt $first $last) (gt $last 65535) }}
{{- fail "controller.gatewayPorts must be an ascending range within 1024-65535" }}
{{- else if and $controller.defaultIngressClass (not $controller.createClasses) }}
{{- fail "controller.defaultIngressClass requires controller.createClasses" }}
{{- end }}

{{- $names := list }}{{ $targets := list }}{{ $portNames := list }}
{{- range include "sluice.proxyPorts" . | fromYamlArray }}
{{- $names = append $names .name }}{{ $targets = append $targets .target }}{{ $portNames = append $portNames .portName }}
{{- end }}
{{- $inPlace := .Values.inPlace | default dict }}
{{- if and (not $inPlace.enabled) (compact (values $inPlace)) }}
{{- fail "the values of inPlace require inPlace.enabled" }}
{{- else if and $inPlace.enabled (eq .Values.mode "single") }}
{{- fail "inPlace cannot be combined with mode single, whose Admin API the old controller's policies would open" }}
{{- end }}
{{- range $target, $_ := $inPlace.ports }}
{{- if not (has $target $targets) }}{{ fail (printf "inPlace.ports: %s is not one of %s" $target (join ", " $targets)) }}{{ end }}
{{- end }}
{{- range $key, $_ := $inPlace.joinLabels }}
{{- if hasKey ($.Values.dataPlane.podLabels | default dict) $key }}{{ fail (printf "remove %s from dataPlane.podLabels: inPlace.join adds it" $key) }}{{ end }}
{{- end }}
{{- range .Values.proxy.omitPorts }}
{{- if not (has . $names) }}{{ fail (printf "proxy.omitPorts: %s is not one of %s" . (join ", " $names)) }}{{ end }}
{{- end }}
{{- range $suffix, $service := .Values.proxy.extraServices }}
{{- range .ports }}
{{- if not (has .targetPort $portNames) }}{{ fail (printf "proxy.extraServices.%s: targetPort %v is not one of %s" $suffix .targetPort (join ", " $portNames)) }}{{ end }}
{{- end }}
{{- end }}

{{- /* A Service changes at once, so the old pods must have the port that it switches to. */}}
{{- if (include "sluice.proxyPorts" . | fromYamlArray | first).leadsTo }}
{{- $oldPorts := list }}
{{- range include "sluice.oldPods" . | fromYamlArray }}
{{- range .containers }}{{ range .ports }}{{ $oldPorts = append $oldPorts .name }}{{ end }}{{ end }}
{{- end }}
{{- if and (has "proxy" $oldPorts) (not (has "proxy-redirect" $oldPorts)) }}
{{- fail "proxy.redirectPort would lead proxy.httpPort to a port that the running pods lack: upgrade with proxy.httpTarget=http first, then with proxy.httpTarget=auto" }}
{{- end }}
{{- end }}

{{- range include "sluice.workloads" . | fromYamlArray }}
{{- if and .stateful (or .autoscaled (gt (int .replicas) 1)) }}
{{- fail "in mode single, dataPlane.replicas above 1 and dataPlane.autoscaling require declarativeConfig" }}
{{- else if and .autoscaled (gt (int .replicas) (int .values.autoscaling.maxReplicas)) }}
{{- fail "dataPlane.autoscaling.maxReplicas must be at least dataPlane.replicas" }}
{{- else if lt (int .shutdownTimeout) 1 }}
{{- fail "dataPlane.terminationGracePeriodSeconds must be more than dataPlane.drainSeconds + 10" }}
{{- else if and .stateful (or (eq (toString .values.kind) "DaemonSet") .values.hostNetwork) }}
{{- fail "in mode single, dataPlane.kind DaemonSet and dataPlane.hostNetwork require declarativeConfig" }}
{{- else if and (eq .kind "DaemonSet") (or .autoscaled .values.replicas .values.topologySpreadConstraints) }}
{{- fail "dataPlane.kind DaemonSet cannot be combined with dataPlane.replicas, autoscaling or topologySpreadConstraints" }}
{{- else if and .stateful .values.updateStrategy (ne (toString (.values.updateStrategy).type) "Recreate") }}
{{- fail (printf "the updateStrategy of %s must be Recreate, because only one pod can use its volume" .name) }}
{{- else if and .control (not .stateful) $.Values.store.existingClaim }}
{{- fail "store.existingClaim requires mode hybrid, or mode single without declarativeConfig" }}
{{- else if and .control .data (values ($.Values.image.tags | default dict) | compact) }}
{{- fail "mode single runs both planes in one image: set image.tag instead of image.tags" }}
{{- else if and $.Values.image.digests (not (hasKey $.Values.image.digests .image)) }}
{{- fail (printf "image.digests lacks %s, which mode %s runs" .image $.Values.mode) }}
{{- end }}

{{- /* A pod is of no use without these listeners. NOTES.txt names the other closed ports. */}}
{{- $required := pick .closed "status" "cluster" }}
{{- $proxyListeners := (include "sluice.givenListeners" (list $ .) | fromYaml).proxy_listen }}
{{- if and $proxyListeners (hasKey .closed "proxy-tls") }}{{ $_ := merge $required (pick .closed "proxy") }}{{ end }}
{{- range $port, $setting := $required }}
{{- fail (printf "the setting %s has no listener for the pod's port %s: add one such as 0.0.0.0:PORT" $setting $port) }}
{{- end }}

{{- /* Each port can be used once. */}}
{{- $w := . }}
{{- $used := dict }}
{{- range $name, $number := .ports }}{{ $_ := set $used (printf "containerPort %d/TCP" (int $number)) $name }}{{ end }}
{{- $firstUnprivileged := 1024 }}
{{- range (.values.podSecurityContext).sysctls }}
{{- if eq .name "net.ipv4.ip_unprivileged_port_start" }}{{ $firstUnprivileged = int .value }}{{ end }}
{{- end }}
{{- range $p := .proxyPorts }}
{{- range $field, $number := pick $p "port" "containerPort" "nodePort" }}
{{- $key := printf "%s %d/%s" $field (int $number) $p.protocol }}
{{- if and $number (hasKey $used $key) }}{{ fail (printf "proxy: %s is used by both %s and %s" $key (get $used $key) $p.name) }}{{ end }}
{{- $_ := set $used $key $p.name }}
{{- end }}
{{- if and .nodePort (eq $.Values.proxy.type "ClusterIP") }}
{{- fail (printf "proxy: the node port of %s requires proxy.type NodePort or LoadBalancer" .name) }}
{{- else if and $w.values.hostNetwork .port (not .moved) (ne (int .port) (int .containerPort)) }}
{{- fail (printf "proxy.streams: with dataPlane.hostNetwork, the containerPort of %s must equal its port" .name) }}
{{- else if and (not .moved) (lt (int .containerPort) $firstUnprivileged) (ne (toString ($w.values.podSecurityContext).runAsUser) "0") }}
{{- $remedy := ternary "a higher port, dataPlane.hostPorts instead of hostNetwork," "a higher containerPort" ($w.values.hostNetwork | default false) }}
{{- fail (printf "proxy: only root can listen on port %d: set %s or dataPlane.podSecurityContext.runAsUser=0" (int .containerPort) $remedy) }}
{{- end }}
{{- end }}
{{- range $key, $name := $used }}
{{- $number := regexFind "[0-9]+" $key | int }}
{{- if and $controller.enabled $w.data (regexMatch "^containerPort.*TCP$" $key) (ge $number $first) (le $number $last) }}
{{- fail (printf "controller.gatewayPorts includes %d, the container port of %s" $number $name) }}
{{- end }}
{{- end }}
{{- end }}
