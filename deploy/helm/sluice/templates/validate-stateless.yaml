{{- if eq .Values.mode "stateless" }}
{{- if not (.Values.controller).enabled }}
{{- fail "mode stateless requires controller.enabled" }}
{{- else if .Values.declarativeConfig }}
{{- fail "mode stateless cannot be combined with declarativeConfig: Kubernetes objects are its whole configuration" }}
{{- else if .Values.controller.bindHosts }}
{{- fail "mode stateless cannot be combined with controller.bindHosts: a takeover would forget the owners of hosts" }}
{{- else if not .Values.cluster.peers }}
{{- fail "mode stateless requires cluster.peers, from which data planes start while the API server is down" }}
{{- end }}

{{- /* Data planes would drop what only a store has, and a rollback would serve a kept volume's outdated credentials. */}}
{{- $w := include "sluice.workloads" . | fromYamlArray | first }}
{{- $store := "" }}
{{- $switched := false }}
{{- if include "sluice.liveClaim" (list . $w) | fromYaml }}{{ $store = print "the claim " $w.claim }}{{ end }}
{{- range include "sluice.oldPods" . | fromYamlArray }}
{{- range .volumes }}
{{- if and (eq .name "state") .persistentVolumeClaim }}{{ $store = print "the claim " .persistentVolumeClaim.claimName }}{{ end }}
{{- end }}
{{- range .containers }}
{{- range .env }}{{ if eq .name "SLUICE_STORE_URL" }}{{ $store = "PostgreSQL" }}{{ end }}{{ end }}
{{- range .env }}{{ if eq .name "SLUICE_KUBERNETES_LEASE" }}{{ $switched = true }}{{ end }}{{ end }}
{{- end }}
{{- end }}
{{- with and (not $switched) $store }}
{{- fail (printf "mode stateless would drop the Admin API's entities, tokens, quotas and usage in %s: back them up, delete the control plane's workload and any claim, and upgrade again" .) }}
{{- end }}
{{- end }}
