{{- if .Values.networkPolicy.enabled }}
{{- $workloads := include "sluice.workloads" . | fromYamlArray }}
{{- $controller := include "sluice.controller" . | fromYaml }}
{{- /* The policies apply to old pods too, so they also admit what those need. */}}
{{- $onHost := .Values.dataPlane.hostNetwork }}
{{- $gatewayPorts := list (printf "%v-%v" $controller.firstPort $controller.lastPort) }}
{{- range include "sluice.oldPods" . | fromYamlArray }}
{{- $onHost = or $onHost .hostNetwork }}
{{- range .containers }}
{{- range .env }}
{{- if and (eq .name "SLUICE_KUBERNETES_GATEWAY_PORTS") (regexMatch `^\d+-\d+$` (toString .value)) }}{{ $gatewayPorts = append $gatewayPorts .value }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
{{- range $workloads }}
{{- /* Standbys forward Admin API requests to the leader. */}}
{{- $candidates := and .elected (list (dict "podSelector" (dict "matchLabels" .selector))) }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "sluice.metadata" (list $ .name) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- toYaml .selector | nindent 6 }}
  {{- $apiServer := and .controller $.Values.networkPolicy.apiServer }}
  {{- $toCluster := and (not .control) $.Values.networkPolicy.dataPlaneEgress }}
  {{- if or $apiServer $toCluster }}
  policyTypes: [Ingress, Egress]
  egress:
    # OpenShift's DNS pods listen on 5353.
    - ports: [{port: 53, protocol: UDP}, {port: 53}, {port: 5353, protocol: UDP}, {port: 5353}]
    {{- with $apiServer }}
    - ports: [{port: 443}, {port: 6443}]
      to:
        {{- range . }}
        - ipBlock: {cidr: {{ quote . }}}
        {{- end }}
    {{- end }}
    {{- if $toCluster }}
    {{- /* The policies of these pods decide on the ports. */}}
    - to:
        {{- range $workloads }}
        - podSelector: {matchLabels: {{ toJson .selector }}}
        {{- end }}
    {{- end }}
    {{- with $candidates }}
    - ports: [{port: admin}]
      to: {{ toJson . }}
    {{- end }}
  {{- else }}
  policyTypes: [Ingress]
  {{- end }}
  ingress:
    {{- if and .data (dig "admitClients" true $.Values.networkPolicy) }}
    - ports:
        {{- range .proxyPorts }}
        - {port: {{ quote .portName }}, protocol: {{ .protocol }}}
        {{- end }}
        {{- if $controller.enabled }}
        {{- range uniq $gatewayPorts }}
        {{- $range := splitList "-" . }}
        - {port: {{ first $range }}, endPort: {{ last $range }}, protocol: UDP}
        - {port: {{ first $range }}, endPort: {{ last $range }}, protocol: TCP}
        {{- end }}
        {{- end }}
    {{- end }}
    {{- if ne $.Values.mode "single" }}
    - ports: [{port: {{ ternary "cluster" "peer" .control }}}]
      {{- /* No selector matches pods in the node's network. These ports require the cluster certificate. */}}
      {{- if not $onHost }}
      from:
        - podSelector:
            matchLabels: {{- toYaml (last $workloads).selector | nindent 14 }}
      {{- end }}
    {{- end }}
    {{- with $candidates }}
    - ports: [{port: admin}]
      from: {{ toJson . }}
    {{- end }}
    {{- if .ports.webhook }}
    - ports: [{port: webhook}]
      {{- with $controller.webhook.from }}
      from: {{- toYaml . | nindent 8 }}
      {{- end }}
    {{- end }}
    {{- with and .admin $.Values.networkPolicy.adminFrom }}
    - ports: [{port: admin}, {port: gui}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
    {{- with $.Values.networkPolicy.metricsFrom }}
    - ports: [{port: status}]
      from: {{- toYaml . | nindent 8 }}
    {{- end }}
{{- end }}
{{- end }}
