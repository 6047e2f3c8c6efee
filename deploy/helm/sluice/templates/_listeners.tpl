{{/*
The listeners that settings and extraEnv give, as YAML lists by setting. A setting is left out if the chart cannot read its
ports, as with valueFrom. Takes the root context and a workload.
*/}}
{{- define "sluice.givenListeners" -}}
{{- $w := last . }}
{{- $settings := include "sluice.givenSettings" . | fromYaml }}
{{- range $w.extraEnv }}
{{- /* A SLUICE_ variable overrides its KONG_ form, and the chart sets one for every listener but cluster_listen. */}}
{{- if or (hasPrefix "SLUICE_" .name) (and (eq .name "KONG_CLUSTER_LISTEN") (not $settings.cluster_listen)) }}
{{- $_ := set $settings (regexReplaceAll "^[A-Z]+_" .name "" | lower) (.value | default "" | toString) }}
{{- end }}
{{- end }}
{{- range $setting, $text := $settings }}
{{- if and (hasSuffix "_listen" $setting) (regexMatch `^\s*off\s*$|^(\s*[^\s,]+:\d+(\s[^,]*)?(,\s*|$))+$` $text) }}
{{ $setting }}:
  {{- range regexFindAll `[^\s,]+:\d+[^,]*` $text -1 }}
  {{- $words := regexSplit `\s+` . -1 }}
  - port: {{ regexFind `\d+$` (first $words) | atoi }}
    protocol: {{ ternary "UDP" "TCP" (or (has "udp" $words) (has "quic" $words)) }}
    tls: {{ or (has "ssl" $words) (has "quic" $words) }}
    reachable: {{ or ($w.values.hostNetwork | default false) (not (regexMatch `^(127\.|\[::1\]|localhost:)` .)) }}
  {{- end }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
Moves a workload's container ports to the listeners that the values give. A port stays if its setting still lists it.
Otherwise it moves to the first free listener of its kind. Services and NetworkPolicies name the ports, so they follow pod
by pod. The workload's "closed" gets the setting of each port that nothing serves. Takes the root context and the workload.
*/}}
{{- define "sluice.followListeners" -}}
{{- $w := last . }}
{{- $given := include "sluice.givenListeners" . | fromYaml }}
{{- $settings := dict "status" "status_listen" "admin" "admin_listen" "gui" "admin_gui_listen" "webhook" "kubernetes_webhook_listen" "cluster" "cluster_listen" "peer" "cluster_peer_listen" }}
{{- $ports := $w.proxyPorts }}
{{- range $name, $number := $w.ports }}
{{- $ports = append $ports (dict "target" $name "containerPort" $number "protocol" "TCP" "setting" (get $settings $name) "flags" "") }}
{{- end }}
{{- $taken := list }}
{{- range $ports }}{{ $taken = append $taken (list .setting .protocol (int .containerPort)) }}{{ end }}
{{- $_ := set $w "closed" dict }}
{{- range $p := $ports }}
{{- if hasKey $given $p.setting }}
{{- $same := list }}{{ $alike := list }}{{ $others := list }}
{{- range get $given $p.setting }}
{{- if and .reachable (eq .protocol $p.protocol) }}
{{- $free := not (has (list $p.setting .protocol (int .port)) $taken) }}
{{- if eq (int .port) (int $p.containerPort) }}{{ $same = append $same .port }}
{{- else if and $free (eq .tls (regexMatch "ssl|quic" $p.flags)) }}{{ $alike = append $alike .port }}
{{- else if has $p.target (list "cluster" "peer" "webhook") }}{{ $others = append $others .port }}{{/* These always use TLS. */}}
{{- end }}
{{- end }}
{{- end }}
{{- with concat $same $alike $others | first }}
{{- $taken = append $taken (list $p.setting $p.protocol (int .)) }}
{{- $_ := set $p "containerPort" . }}
{{- $_ := set $p "moved" (empty $same) }}
{{- if hasKey $w.ports $p.target }}{{ $_ := set $w.ports $p.target . }}{{ end }}
{{- else }}
{{- $_ := set $w.closed $p.target $p.setting }}
{{- end }}
{{- end }}
{{- end }}
{{- end -}}
