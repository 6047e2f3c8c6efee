{{- /* The controller's rules for namespaced resources. */ -}}
{{- define "sluice.namespacedRules" }}
- apiGroups: [""]
  resources: [services, secrets, configmaps]
  verbs: [get, list, watch]
- apiGroups: [discovery.k8s.io]
  resources: [endpointslices]
  verbs: [get, list, watch]
- apiGroups: [networking.k8s.io]
  resources: [ingresses]
  verbs: [get, list, watch]
- apiGroups: [networking.k8s.io]
  resources: [ingresses/status]
  verbs: [update]
- apiGroups: [gateway.networking.k8s.io]
  resources: [gateways, listenersets, httproutes, grpcroutes, tlsroutes, tcproutes, udproutes, backendtlspolicies, referencegrants]
  verbs: [get, list, watch]
- apiGroups: [gateway.networking.k8s.io]
  resources: [gateways/status, listenersets/status, httproutes/status, grpcroutes/status, tlsroutes/status, tcproutes/status, udproutes/status, backendtlspolicies/status]
  verbs: [update]
- apiGroups: [configuration.konghq.com]
  resources: [kongplugins, kongconsumers, kongconsumergroups, kongupstreampolicies, tcpingresses, udpingresses]
  verbs: [get, list, watch]
- apiGroups: [configuration.konghq.com]
  resources: [kongplugins/status, kongconsumers/status, kongconsumergroups/status, kongupstreampolicies/status, tcpingresses/status, udpingresses/status]
  verbs: [update]
{{- range $group, $resources := .Values.controller.policyResources }}
{{- if $resources }}
- apiGroups: [{{ quote $group }}]
  resources: {{ toJson $resources }}
  verbs: [list]
{{- end }}
{{- end }}
{{- include "sluice.eventRules" . }}
{{- end }}

{{- define "sluice.eventRules" }}
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
{{- end }}

{{- define "sluice.clusterRules" }}
- apiGroups: [""]
  resources: [namespaces]
  verbs: [get, list, watch]
- apiGroups: [networking.k8s.io]
  resources: [ingressclasses]
  verbs: [get, list, watch]
- apiGroups: [gateway.networking.k8s.io]
  resources: [gatewayclasses]
  verbs: [get, list, watch]
- apiGroups: [gateway.networking.k8s.io]
  resources: [gatewayclasses/status]
  verbs: [update]
- apiGroups: [configuration.konghq.com]
  resources: [kongclusterplugins, kongvaults]
  verbs: [get, list, watch]
- apiGroups: [configuration.konghq.com]
  resources: [kongclusterplugins/status, kongvaults/status]
  verbs: [update]
{{- end }}

{{- /* The controller keeps one Service for each Gateway beside the proxy Service. */ -}}
{{- define "sluice.gatewayServiceRules" }}
- apiGroups: [""]
  resources: [services]
  verbs: [get, list, watch, create, update, patch, delete]
{{- end }}

{{- /* Takes the name of the Lease. RBAC cannot limit create to a name. */ -}}
{{- define "sluice.leaseRules" }}
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [create]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ quote . }}]
  verbs: [list, update]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [{{ printf "%s-last-valid" . | quote }}]
  verbs: [get, update]
{{- end }}

{{- $workload := include "sluice.workloads" . | fromYamlArray | first }}
{{- if $workload.controller }}
{{- /* The rules by namespace. "" is the whole cluster. */}}
{{- $rules := dict "" (include "sluice.clusterRules" .) .Release.Namespace (include "sluice.gatewayServiceRules" .) }}
{{- if $workload.elected }}
{{- $_ := set $rules .Release.Namespace (print (get $rules .Release.Namespace) (include "sluice.leaseRules" $workload.name)) }}
{{- /* The leader fills it while an object is broken. The chart creates it, so that the controller needs no right to create
Secrets, and so that it goes with the release or the mode. It must have no data here, or upgrades would empty it. */}}
---
apiVersion: v1
kind: Secret
metadata: {{- include "sluice.metadata" (list . (printf "%s-last-valid" $workload.name)) | fromYaml | toYaml | nindent 2 }}
type: sluice-gateway.github.io/last-valid
{{- end }}
{{- $watched := .Values.controller.namespaces | default (list "") }}
{{- range $watched }}
{{- $_ := set $rules . (print (get $rules .) (include "sluice.namespacedRules" $)) }}
{{- end }}
{{- /* Events about cluster-scoped objects are stored in the namespace "default". */}}
{{- if not (or (has "" $watched) (has "default" $watched)) }}
{{- $_ := set $rules "default" (print (get $rules "default") (include "sluice.eventRules" .)) }}
{{- end }}
{{- /* Releases in different namespaces may have the same name. */}}
{{- $name := printf "%s:%s" .Release.Namespace (include "sluice.name" .) }}
{{- range $namespace, $text := $rules }}
{{- $kind := ternary "ClusterRole" "Role" (empty $namespace) }}
{{- $metadata := include "sluice.metadata" (list $ $name) | fromYaml }}
{{- $metadata = ternary (omit $metadata "namespace") (set $metadata "namespace" $namespace) (empty $namespace) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata: {{- toYaml $metadata | nindent 2 }}
rules: {{- $text }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ quote $name }}}
subjects:
  - {kind: ServiceAccount, name: {{ $workload.name }}, namespace: {{ quote $.Release.Namespace }}}
{{- end }}
{{- end }}
