apiVersion: apps/v1
kind: Deployment
metadata: {name: kong}
spec:
  selector: {matchLabels: {app: kong}}
  template:
    metadata: {labels: {app: kong}}
    spec:
      containers:
        - name: proxy
          image: {{ .Values.image.repository }}:{{ .Values.image.tag }}
          env:
            - {name: KONG_DATABASE, value: "off"}
            - {name: KONG_PREFIX, value: /kong_prefix/}
            - {name: KONG_STATUS_LISTEN, value: "0.0.0.0:8100"}
          readinessProbe: {httpGet: {path: /status, port: 8100}}
          volumeMounts: [{name: prefix, mountPath: /kong_prefix/}]
      volumes: [{name: prefix, emptyDir: {}}]
{{- if .Values.ingressController.createIngressClass }}
---
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: kong}
spec: {controller: ingress-controllers.konghq.com/kong}
{{- end }}
{{- range $kind, $plural := dict "KongIngress" "kongingresses" "KongCustomEntity" "kongcustomentities" }}
---
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata: {name: {{ $plural }}.configuration.konghq.com}
spec:
  group: configuration.konghq.com
  names: {kind: {{ $kind }}, plural: {{ $plural }}}
  scope: Namespaced
  versions: [{name: v1, served: true, storage: true, schema: {openAPIV3Schema: {type: object}}}]
{{- end }}
