apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: typo, annotations: {konghq.com/plugins: atuh}}
spec: {ingressClassName: kong}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata: {name: ignored, annotations: {haproxy.org/check: "true"}}
spec: {ingressClassName: kong}
---
{apiVersion: extensions/v1beta1, kind: Ingress, metadata: {name: old}}
---
{apiVersion: configuration.konghq.com/v1alpha1, kind: KongCustomEntity, metadata: {name: custom}}
---
stringData: {password: *hunter2}
