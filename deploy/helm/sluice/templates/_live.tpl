{{/* What an upgrade reads from the cluster. `helm template` finds nothing there. */}}

{{/* Not empty if this chart installed an object for this release. Takes the root context and the object. */}}
{{- define "sluice.owns" -}}
{{- $ := first . }}{{ $object := last . }}
{{- $release := dig "metadata" "annotations" "meta.helm.sh/release-name" "" $object }}
{{- $app := dig "metadata" "labels" "app.kubernetes.io/part-of" "" $object }}
{{- if and (eq $release $.Release.Name) (eq $app "sluice") }}true{{ end }}
{{- end -}}

{{/* The specs of the release's pods, as a YAML list. They keep serving if the upgrade fails. */}}
{{- define "sluice.oldPods" -}}
{{- if .Release.IsUpgrade }}
{{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
{{- $labels := .metadata.labels | default dict }}
{{- $ours := and (eq (get $labels "app.kubernetes.io/instance") $.Release.Name) (hasPrefix "sluice-" (get $labels "app.kubernetes.io/name")) }}
{{- $ours = or $ours (eq (get $labels "sluice/dataplane") (include "sluice.name" $)) }}
{{- if and $ours (not (has .status.phase (list "Failed" "Succeeded"))) }}
- {{ toJson .spec }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/* The claim that has the chart's name for the store, as YAML. Takes the root context and the control plane's workload. */}}
{{- define "sluice.liveClaim" -}}
{{- lookup "v1" "PersistentVolumeClaim" (first .).Release.Namespace (last .).claim | toJson }}
{{- end -}}

{{/*
The current size of an autoscaled Deployment, if Helm manages spec.replicas: leaving the field out would then reset it to 1.
Server-side apply manages it until the autoscaler first changes it, and client-side apply for as long as the last manifest
has it. Takes the root context and a workload.
*/}}
{{- define "sluice.keptReplicas" -}}
{{- $ := first . }}{{ $w := last . -}}
{{- with lookup "apps/v1" "Deployment" $.Release.Namespace $w.name }}
{{- $autoscaler := lookup "autoscaling/v2" "HorizontalPodAutoscaler" $.Release.Namespace $w.name }}
{{- $managed := or (not $autoscaler) (dig "annotations" "sluice/keeps-replicas" "" .metadata) }}
{{- range .metadata.managedFields }}
{{- $fields := dig "fieldsV1" "f:spec" dict . }}
{{- if and (eq .operation "Apply") (hasKey $fields "f:selector") }}{{ $managed = hasKey $fields "f:replicas" }}{{ end }}
{{- end }}
{{- if $managed }}{{ max .spec.replicas $w.replicas }}{{ end }}
{{- end }}
{{- end -}}
