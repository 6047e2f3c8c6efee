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
    matchLabels:
      app.kubernetes.io/name: sluice-{{ .component }}
      app.kubernetes.io/instance: {{ $.Release.Name | quote }}
  endpoints:
    - port: status
      path: /metrics
      interval: {{ $.Values.serviceMonitor.interval }}
{{- end }}
{{- end }}
