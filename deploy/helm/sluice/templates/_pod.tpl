{{/* The security contexts of a pod and its container, as YAML. Takes the root context and a workload. */}}
{{- define "sluice.securityContexts" -}}
{{- $ := first . }}{{ $w := last . -}}
{{- $pod := dict "runAsNonRoot" true "fsGroupChangePolicy" "OnRootMismatch" "seccompProfile" (dict "type" "RuntimeDefault") -}}
{{- $container := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{- /* OpenShift assigns IDs from the namespace's range and refuses others. */ -}}
{{- if not ($.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
{{- $_ := merge $pod (dict "runAsUser" 65532 "runAsGroup" 65532 "fsGroup" 65532) -}}
{{- end -}}
{{- if eq (toString ($w.values.podSecurityContext).runAsUser) "0" -}}
{{- $_ := set $pod "runAsNonRoot" false -}}
{{- $_ := set $container.capabilities "add" (list "NET_BIND_SERVICE") -}}
{{- end -}}
pod: {{ mergeOverwrite $pod ($w.values.podSecurityContext | default dict) | toJson }}
container: {{ mergeOverwrite $container ($w.values.securityContext | default dict) | toJson }}
{{- end -}}

{{/* A container's probes, as YAML. Takes a workload. */}}
{{- define "sluice.probes" -}}
{{- $probes := dict
  "startupProbe" (dict "periodSeconds" 1 "failureThreshold" 120)
  "readinessProbe" (dict "periodSeconds" 2 "timeoutSeconds" 2 "failureThreshold" 2)
  "livenessProbe" (dict "periodSeconds" 10 "timeoutSeconds" 5 "failureThreshold" 6) }}
{{- range $name, $probe := $probes }}
{{- $given := get $.values $name | default dict }}
{{- if not (pick $given "exec" "tcpSocket" "grpc") }}
{{- $_ := set $probe "httpGet" (dict "port" "status" "path" (ternary "/status/ready" "/status" (eq $name "readinessProbe"))) }}
{{- if $.values.hostNetwork }}{{ $_ := set $probe.httpGet "host" "127.0.0.1" }}{{ end }}
{{- end }}
{{- $_ := mergeOverwrite $probe $given }}
{{- end }}
{{- toYaml $probes }}
{{- end -}}

{{/*
A container's resources, as YAML. Takes a workload. With 200m, a rollout fits on a node with 2 CPUs. An autoscaled pod
must be granted the CPU at which it scales, or a busy node could keep it below that.
*/}}
{{- define "sluice.resources" -}}
{{- $resources := .values.resources }}
{{- if eq (toString (($resources).requests).cpu) "auto" }}
{{- $_ := set $resources.requests "cpu" (ternary "500m" "200m" (eq (toString .autoscaled) "true")) }}
{{- end }}
{{- toYaml $resources }}
{{- end -}}

{{/* A pod template. Takes the root context and a workload. */}}
{{- define "sluice.pod" -}}
{{- $ := first . }}{{ $w := last . -}}
{{- $name := include "sluice.name" $ -}}
{{- $clustered := ne $.Values.mode "single" -}}
{{- $declarative := (include "sluice.revisionSecrets" . | fromYaml).config -}}
{{- $storeSecret := include "sluice.mountedStoreSecret" . -}}
{{- $proxyCertificate := and $w.data (($.Values.certManager).proxy).dnsNames -}}
{{- $security := include "sluice.securityContexts" . | fromYaml -}}
{{- $tag := get ($.Values.image.tags | default dict) $w.image | default $.Values.image.tag | default $.Chart.AppVersion -}}
{{- $digest := get ($.Values.image.digests | default dict) $w.image -}}
{{- $joinLabels := and $w.data ($.Values.inPlace).join $.Values.inPlace.joinLabels | default dict -}}
{{- $needsTmp := true -}}
{{- range $w.values.extraVolumeMounts }}{{ if eq (clean (print "/" .mountPath)) "/tmp" }}{{ $needsTmp = false }}{{ end }}{{ end -}}
metadata:
  labels: {{- merge dict $w.selector $joinLabels ($w.values.podLabels | default dict) | toYaml | nindent 4 }}
  {{- with $w.values.podAnnotations }}
  annotations: {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- if $w.stateful }}
  hostname: {{ $w.name }}-0
  subdomain: {{ $w.name }}
  {{- end }}
  serviceAccountName: {{ $w.name }}
  automountServiceAccountToken: {{ $w.controller }}
  enableServiceLinks: false
  terminationGracePeriodSeconds: {{ int $w.gracePeriod }}
  securityContext: {{- toYaml $security.pod | nindent 4 }}
  {{- $copied := pick $w.values "nodeSelector" "tolerations" "affinity" "priorityClassName" "hostNetwork" "dnsConfig" "hostAliases" }}
  {{- range $key, $value := set $copied "imagePullSecrets" $.Values.image.pullSecrets }}
  {{- with $value }}
  {{ $key }}: {{- toYaml . | nindent 4 }}
  {{- end }}
  {{- end }}
  {{- if $w.values.hostNetwork }}
  dnsPolicy: ClusterFirstWithHostNet
  {{- end }}
  {{- if ne $w.kind "DaemonSet" }}
  {{- $spread := list }}
  {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
  {{- $spread = append $spread (dict "maxSkew" 1 "topologyKey" . "whenUnsatisfiable" "ScheduleAnyway") }}
  {{- end }}
  topologySpreadConstraints:
    {{- range $w.values.topologySpreadConstraints | default $spread }}
    {{- set . "labelSelector" (.labelSelector | default (dict "matchLabels" $w.selector)) | list | toYaml | nindent 4 }}
    {{- end }}
  {{- end }}
  {{- with $w.values.initContainers }}
  initContainers:
    {{- range . }}
    {{- set . "securityContext" (.securityContext | default $security.container) | list | toYaml | nindent 4 }}
    {{- end }}
  {{- end }}
  containers:
    - name: {{ $w.component }}
      image: {{ printf "%s/%s:%s@%s" $.Values.image.registry $w.image $tag $digest | trimSuffix "@" | quote }}
      imagePullPolicy: {{ $.Values.image.pullPolicy }}
      {{- with $w.envFrom }}
      envFrom: {{- toYaml . | nindent 8 }}
      {{- end }}
      env: {{- include "sluice.env" . | trim | nindent 8 }}
      ports:
        {{- range $port, $number := $w.ports }}
        - name: {{ $port }}
          containerPort: {{ $number }}
        {{- end }}
        {{- range $w.proxyPorts }}
        - name: {{ quote .portName }}
          containerPort: {{ .containerPort }}
          protocol: {{ .protocol }}
          {{- if and .port $w.values.hostPorts }}
          hostPort: {{ .port }}
          {{- end }}
        {{- end }}
      {{- include "sluice.probes" $w | nindent 6 }}
      {{- with $w.values.drainSeconds }}
      lifecycle:
        preStop:
          exec:
            command: [sluice, drain, {{ quote . }}]
      {{- end }}
      resources: {{- include "sluice.resources" $w | nindent 8 }}
      securityContext: {{- toYaml $security.container | nindent 8 }}
      volumeMounts:
        - {name: state, mountPath: /var/lib/sluice}
        {{- if $needsTmp }}
        - {name: sluice-tmp, mountPath: /tmp}
        {{- end }}
        {{- if $clustered }}
        - {name: cluster, mountPath: /etc/sluice/cluster, readOnly: true}
        {{- end }}
        {{- if $storeSecret }}
        - {name: sluice-store-url, mountPath: /etc/sluice/store-url, readOnly: true}
        {{- end }}
        {{- if $proxyCertificate }}
        - {name: proxy-certificate, mountPath: /etc/sluice/proxy, readOnly: true}
        {{- end }}
        {{- if $w.ports.webhook }}
        - {name: webhook, mountPath: /etc/sluice/webhook, readOnly: true}
        {{- end }}
        {{- if $declarative }}
        - {name: config, mountPath: /etc/sluice/config, readOnly: true}
        {{- end }}
        {{- range $plugin, $_ := $.Values.luaPlugins }}
        - name: lua-{{ sha256sum $plugin | trunc 8 }}
          mountPath: /opt/sluice/lua/kong/plugins/{{ $plugin }}
          readOnly: true
        {{- end }}
        {{- with $w.values.extraVolumeMounts }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
  volumes:
    {{- if $w.stateful }}
    - name: state
      persistentVolumeClaim:
        claimName: {{ $.Values.store.existingClaim | default $w.claim | quote }}
    {{- else }}
    - {name: state, emptyDir: {}}
    {{- end }}
    {{- if $needsTmp }}
    - {name: sluice-tmp, emptyDir: {sizeLimit: 1Gi}}
    {{- end }}
    {{- if $clustered }}
    - name: cluster
      secret:
        secretName: {{ include "sluice.clusterSecret" $ | quote }}
        defaultMode: 288 # 0440
    {{- end }}
    {{- if $storeSecret }}
    - name: sluice-store-url
      secret:
        secretName: {{ quote $storeSecret }}
        items: [{key: url, path: url}]
        defaultMode: 288
    {{- end }}
    {{- if $proxyCertificate }}
    - name: proxy-certificate
      secret:
        secretName: {{ $name }}-proxy-tls
        defaultMode: 288
    {{- end }}
    {{- if $w.ports.webhook }}
    - name: webhook
      secret:
        secretName: {{ $.Values.controller.webhook.existingSecret | default (print $name "-webhook") | quote }}
        defaultMode: 288
    {{- end }}
    {{- if $declarative }}
    - name: config
      secret:
        secretName: {{ $declarative.name }}
        defaultMode: 288
    {{- end }}
    {{- range $plugin, $source := $.Values.luaPlugins }}
    - name: lua-{{ sha256sum $plugin | trunc 8 }}
      {{- if $source.secret }}
      secret:
        secretName: {{ $source.secret | quote }}
      {{- else }}
      configMap:
        name: {{ $source.configMap | quote }}
      {{- end }}
        {{- with $source.items }}
        items: {{- toYaml . | nindent 10 }}
        {{- end }}
    {{- end }}
    {{- with $w.values.extraVolumes }}
    {{- toYaml . | nindent 4 }}
    {{- end }}
{{- end -}}
