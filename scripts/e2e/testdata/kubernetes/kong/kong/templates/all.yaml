{{- $labels := "{app.kubernetes.io/name: kong, app.kubernetes.io/instance: kong, app.kubernetes.io/component: app}" }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: kong, labels: {{ $labels }}}
spec:
  replicas: {{ .Values.replicaCount }}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      containers:
        - name: proxy
          image: {{ .Values.image.repository }}:{{ .Values.image.tag }}
          env:
            - {name: KONG_DATABASE, value: "off"}
            - {name: KONG_PREFIX, value: /kong_prefix/}
            - {name: KONG_STATUS_LISTEN, value: "0.0.0.0:8100"}
          {{- if eq .Values.image.repository "kong" }}
          readinessProbe: {tcpSocket: {port: 8000}}
          lifecycle: {preStop: {sleep: {seconds: 15}}}
          {{- else }}
          readinessProbe: {httpGet: {path: /status, port: 8100}}
          {{- end }}
          volumeMounts: [{name: prefix, mountPath: /kong_prefix/}]
      volumes: [{name: prefix, emptyDir: {}}]
---
apiVersion: apps/v1
kind: Deployment
metadata: {name: kong-controller, labels: {{ $labels }}}
spec:
  replicas: 0
  selector: {matchLabels: {app: kong-controller}}
  template:
    metadata: {labels: {app: kong-controller}}
    spec:
      containers:
        - name: ingress-controller
          image: kong/kubernetes-ingress-controller
          env: [{name: CONTROLLER_PUBLISH_SERVICE, value: kong/kong-kong-proxy}]
---
apiVersion: v1
kind: Service
metadata: {name: kong-kong-proxy, labels: {{ $labels }}}
spec:
  type: LoadBalancer
  selector: {{ $labels }}
  ports: [{name: http, port: 80, targetPort: 8000}, {name: https, port: 443, targetPort: 8443}]
---
# As in Kong's chart before 2.49, no value turns off only the class.
apiVersion: networking.k8s.io/v1
kind: IngressClass
metadata: {name: kong, labels: {{ $labels }}}
spec: {controller: ingress-controllers.konghq.com/kong}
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
