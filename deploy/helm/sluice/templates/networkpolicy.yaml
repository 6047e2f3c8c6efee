{{- if .Values.networkPolicy.enabled }}
{{- $workloads := include "sluice.workloads" . | fromYamlArray }}
{{- range $workloads }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "sluice.metadata" (list $ .name) | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- toYaml .selector | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    {{- if .data }}
    - ports: [{port: proxy}, {port: proxy-tls}]
    {{- end }}
    {{- range keys (pick .ports "cluster" "peer") }}
    - ports: [{port: {{ . }}}]
      from:
        - podSelector:
            matchLabels: {{- toYaml (last $workloads).selector | nindent 14 }}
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
