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
{{- with .ports.peer }}
---
apiVersion: v1
kind: Service
metadata: {{- include "sluice.metadata" (list $ (print $name "-peers")) | nindent 2 }}
spec:
  clusterIP: None
  selector: {{- $selector }}
  ports:
    - {name: peer, port: {{ . }}, targetPort: peer}
{{- end }}
{{- if .admin }}
---
apiVersion: v1
kind: Service
metadata: {{- include "sluice.metadata" (list $ (print $name "-admin")) | nindent 2 }}
spec:
  selector: {{- $selector }}
  ports:
    - {name: admin, port: {{ .ports.admin }}, targetPort: admin}
    - {name: gui, port: {{ .ports.gui }}, targetPort: gui}
{{- end }}
{{- if .data }}
---
apiVersion: v1
kind: Service
metadata: {{- include "sluice.metadata" (list $ (print $name "-proxy")) | nindent 2 }}
  annotations: {{- toYaml $.Values.proxy.annotations | nindent 4 }}
spec:
  type: {{ $.Values.proxy.type }}
  {{- if ne $.Values.proxy.type "ClusterIP" }}
  externalTrafficPolicy: {{ $.Values.proxy.externalTrafficPolicy }}
  {{- end }}
  selector: {{- $selector }}
  ports:
    - {name: http, port: {{ $.Values.proxy.httpPort }}, targetPort: proxy}
    - {name: https, port: {{ $.Values.proxy.httpsPort }}, targetPort: proxy-tls}
{{- end }}
{{- end }}
