{{- $name := include "sluice.name" . }}
{{- range include "sluice.workloads" . | fromYamlArray }}
{{- $selector := toYaml .selector | nindent 4 }}
---
# Lists pods that are not ready too: data planes check control planes themselves.
apiVersion: v1
kind: Service
metadata: {{- include "sluice.metadata" (list $ .name) | nindent 2 }}
    app.kubernetes.io/name: sluice-{{ .component }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- $selector }}
  ports:
    {{- range $port, $number := pick .ports "cluster" "status" }}
    - {name: {{ $port }}, port: {{ $number }}, targetPort: {{ $port }}}
    {{- end }}
{{- if not .control }}
---
# Exists without cluster.peers too, because old pods may still use it.
apiVersion: v1
kind: Service
metadata: {{- include "sluice.metadata" (list $ (print $name "-peers")) | nindent 2 }}
spec:
  clusterIP: None
  selector: {{- $selector }}
  ports:
    - {name: peer, port: {{ .ports.peer | default 8008 }}, targetPort: peer}
{{- end }}
{{- if .admin }}
---
apiVersion: v1
kind: Service
metadata: {{- include "sluice.metadata" (list $ (print $name "-admin")) | nindent 2 }}
spec:
  {{- if .stateful }}
  # The only control plane must stay reachable while its store is lost.
  publishNotReadyAddresses: true
  {{- end }}
  selector: {{- $selector }}
  ports:
    - {name: admin, port: 8001, targetPort: admin}
    - {name: gui, port: 8002, targetPort: gui}
{{- end }}
{{- $proxy := $.Values.proxy }}
{{- $services := dict }}
{{- range .proxyPorts }}
{{- if and .service (not (has .name ($proxy.omitPorts | default list))) }}
{{- $service := get $services .service | default (deepCopy $proxy) }}
{{- $port := pick . "name" "port" "protocol" "targetPort" }}
{{- with .nodePort }}{{ $_ := set $port "nodePort" . }}{{ end }}
{{- $_ := set $services .service (set $service "ports" (append ($service.ports | default list) $port)) }}
{{- end }}
{{- end }}
{{- with get $services "proxy-udp" }}
{{- $_ := set . "annotations" (merge dict (.udpAnnotations | default dict) (.annotations | default dict)) }}
{{- $_ := unset . "loadBalancerIP" }}
{{- end }}
{{- range $suffix, $service := ternary ($proxy.extraServices | default dict) dict .data }}
{{- $_ := set $services (print "proxy-" $suffix) (merge dict $service (pick $proxy "externalTrafficPolicy")) }}
{{- end }}
{{- range $suffix, $service := $services }}
{{- $metadata := include "sluice.metadata" (list $ (print $name "-" $suffix)) | fromYaml }}
---
apiVersion: v1
kind: Service
metadata: {{- merge $metadata (pick . "labels" "annotations") | toYaml | nindent 2 }}
spec:
  {{- if or (ne .type "ClusterIP") .externalIPs }}
  externalTrafficPolicy: {{ .externalTrafficPolicy }}
  {{- end }}
  {{- range $key, $value := pick . "type" "ports" "loadBalancerClass" "loadBalancerSourceRanges" "loadBalancerIP" "externalIPs" "ipFamilies" "ipFamilyPolicy" }}
  {{- with $value }}
  {{ $key }}: {{ toJson . }}
  {{- end }}
  {{- end }}
  {{- with .extraSpec }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  selector: {{- $selector }}
{{- end }}
{{- end }}
