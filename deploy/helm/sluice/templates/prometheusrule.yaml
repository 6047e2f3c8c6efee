{{- if .Values.prometheusRule.enabled }}
{{- if not .Values.serviceMonitor.enabled }}
{{- fail "prometheusRule.enabled requires serviceMonitor.enabled" }}
{{- end }}
{{- $text := .Files.Get "files/sluice.rules.yml" }}
{{- $skip := list }}
{{- if eq .Values.mode "single" }}
{{- $text = regexReplaceAll "(job!?=)\"sluice-(control|data)plane\"" $text "${1}\"sluice-gateway\"" }}
{{- /* Each pod is its own control plane: these would repeat another alert, or compare unrelated pods. */}}
{{- $skip = list "SluiceControlPlaneDown" "SluiceNoControlPlane" "SluiceLeaderCount" "SluiceControlPlaneBehind" }}
{{- /* Its data plane has no cluster certificate. */}}
{{- $skip = concat $skip (list "SluiceCertificateNotRenewed" "SluiceCertificateEnds") }}
{{- else if eq .Values.mode "stateless" }}
{{- /* A standby has no revision. */}}
{{- $skip = list "SluiceControlPlaneBehind" }}
{{- end }}
{{- $metadata := include "sluice.metadata" (list . (include "sluice.name" .)) | fromYaml }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- mergeOverwrite $metadata (pick .Values.prometheusRule "labels") | toYaml | nindent 2 }}
spec:
  groups:
    {{- range (fromYaml $text).groups }}
    - name: {{ .name }}
      rules:
        {{- range .rules }}
        {{- if not (has .alert $skip) }}
        {{- list . | toYaml | nindent 8 }}
        {{- end }}
        {{- end }}
    {{- end }}
{{- end }}
