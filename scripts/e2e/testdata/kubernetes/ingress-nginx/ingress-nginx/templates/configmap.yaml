apiVersion: v1
kind: ConfigMap
metadata:
  name: ingress-nginx-controller
  annotations: {{ .Values.controller.configAnnotations | default dict | toJson }}
