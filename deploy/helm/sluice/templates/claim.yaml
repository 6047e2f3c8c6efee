{{- /*
The store's volume. Helm cannot adopt the claim of a StatefulSet, which the chart had up to 0.5.0, so pods only mount that
one. The release's own claim stays in it in every mode, because Helm 3 cannot roll back to an object that it has left behind.
*/ -}}
{{- $w := include "sluice.workloads" . | fromYamlArray | first }}
{{- $existing := .Values.store.existingClaim | default "" }}
{{- $live := include "sluice.liveClaim" (list . $w) | fromYaml }}
{{- $missing := and $w.stateful (not $live) (not $existing) }}
{{- $ours := and (include "sluice.owns" (list . $live)) (ne $existing $w.claim) }}
{{- if or $missing $ours }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata: {{- include "sluice.metadata" (list . $w.claim) | nindent 2 }}
    app.kubernetes.io/name: sluice-{{ $w.component }}
  annotations:
    helm.sh/resource-policy: keep
    argocd.argoproj.io/sync-options: Prune=false,Delete=false
    argocd.argoproj.io/compare-options: IgnoreExtraneous
    kustomize.toolkit.fluxcd.io/prune: disabled
spec:
  accessModes: [ReadWriteOnce]
  {{- with .Values.store.storageClass }}
  {{- if and $live (ne . (dig "spec" "storageClassName" "" $live)) }}
  {{- fail (printf "store.storageClass %s is not the class of the claim %s, which cannot change" . $w.claim) }}
  {{- end }}
  storageClassName: {{ quote . }}
  {{- end }}
  resources:
    requests:
      # An upgrade does not resize the claim, because no rollback could shrink it.
      storage: {{ dig "spec" "resources" "requests" "storage" .Values.store.size $live }}
{{- end }}
