{{- $labels := "{app.kubernetes.io/name: ingress-nginx, app.kubernetes.io/instance: ingress-nginx, app.kubernetes.io/component: controller}" }}
apiVersion: apps/v1
kind: Deployment
metadata: {name: ingress-nginx-controller, labels: {{ $labels }}}
spec:
  replicas: {{ .Values.controller.replicaCount }}
  selector: {matchLabels: {{ $labels }}}
  template:
    metadata: {labels: {{ $labels }}}
    spec:
      containers:
        - name: controller
          image: registry.test/ingress-nginx/controller
          args: [--configmap=ingress-nginx/ingress-nginx-controller, --publish-service=ingress-nginx/ingress-nginx-controller, "--validating-webhook=:8443"]
          ports: [{name: http, containerPort: 80}, {name: https, containerPort: 443}, {name: webhook, containerPort: 8443}]
          readinessProbe: {tcpSocket: {port: http}}
          securityContext: {capabilities: {add: [NET_BIND_SERVICE]}}
---
apiVersion: v1
kind: Service
metadata: {name: ingress-nginx-controller, labels: {{ $labels }}}
spec:
  type: LoadBalancer
  selector: {{ $labels }}
  ports: [{name: http, port: 80, targetPort: http}, {name: https, port: 443, targetPort: https}]
{{- if gt (int .Values.controller.replicaCount) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {name: ingress-nginx-controller, labels: {{ $labels }}}
spec: {minAvailable: 1, selector: {matchLabels: {{ $labels }}}}
{{- end }}
{{- if .Values.controller.admissionWebhooks.enabled }}
---
apiVersion: v1
kind: Service
metadata: {name: ingress-nginx-controller-admission, labels: {{ $labels }}}
spec:
  selector: {{ $labels }}
  ports: [{port: 443, targetPort: webhook}]
---
# Nothing serves it, so no Ingress can be changed while it exists.
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingWebhookConfiguration
metadata: {name: ingress-nginx-admission, labels: {{ $labels }}}
webhooks:
  - name: validate.ingress-nginx.test
    admissionReviewVersions: [v1]
    sideEffects: None
    clientConfig: {service: {name: ingress-nginx-controller-admission, namespace: ingress-nginx}}
    rules: [{operations: [CREATE, UPDATE], apiGroups: [networking.k8s.io], apiVersions: [v1], resources: [ingresses]}]
{{- end }}
