{{- /*
`kubectl apply --prune` deletes each claim that it has applied and that the manifests lack, as those of 0.5.0 and of other
modes do. No annotation prevents that, so the API server refuses it. kubectl does not prune these two kinds by default.

Helm, Argo CD and Flux obey the claim's annotations, and need no rights to a policy. As a test hook, it is in the output of
`helm template` but not in what they install. `helm test` creates it, and deletes it again.
*/ -}}
{{- if and .Values.store.pruneGuard (semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version) }}
{{- $name := include "sluice.name" . }}
{{- $metadata := omit (include "sluice.metadata" (list . (printf "%s-store.%s" $name .Release.Namespace)) | fromYaml) "namespace" }}
{{- $_ := set $metadata "annotations" (dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "hook-succeeded,hook-failed") }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels: {kubernetes.io/metadata.name: {{ quote .Release.Namespace }}}
    resourceRules:
      - operations: [DELETE]
        apiGroups: [""]
        apiVersions: [v1]
        resources: [persistentvolumeclaims]
        resourceNames: [state-{{ $name }}-controlplane-0, state-{{ $name }}-gateway-0]
  validations:
    {{- /* The marks by which kubectl finds what to prune. The first is that of --applyset, whose claims can have both. */}}
    {{- range list (list "labels" "label" "applyset.kubernetes.io/part-of") (list "annotations" "annotate" "kubectl.kubernetes.io/last-applied-configuration") }}
    {{- $field := index . 0 }}{{ $command := index . 1 }}{{ $key := index . 2 }}
    - expression: >-
        has(namespaceObject.metadata.deletionTimestamp) ||
        !has(oldObject.metadata.{{ $field }}) || !('{{ $key }}' in oldObject.metadata.{{ $field }})
      reason: Forbidden
      messageExpression: >-
        'this claim holds the store of Sluice. To make --prune keep it, or before you delete it, run:
        kubectl -n {{ $.Release.Namespace }} {{ $command }} pvc ' + oldObject.metadata.name + ' {{ $key }}-'
    {{- end }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  policyName: {{ $metadata.name }}
  validationActions: [Deny]
{{- end }}
