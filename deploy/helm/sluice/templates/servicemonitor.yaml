{{- if .Values.serviceMonitor.enabled }}
{{- range include "sluice.workloads" . | fromYamlArray }}
{{- $metadata := include "sluice.metadata" (list $ .name) | fromYaml }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata: {{- mergeOverwrite $metadata (pick $.Values.serviceMonitor "labels") | toYaml | nindent 2 }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- toYaml .selector | nindent 6 }}
  endpoints:
    - port: status
      path: /metrics
      interval: {{ $.Values.serviceMonitor.interval }}
{{- end }}
{{- end }}
