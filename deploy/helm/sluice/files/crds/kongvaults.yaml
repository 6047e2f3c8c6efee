apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kongvaults.configuration.konghq.com
spec:
  group: configuration.konghq.com
  scope: Cluster
  names:
    kind: KongVault
    plural: kongvaults
    shortNames: [kv]
    categories: [kong-ingress-controller, kong]
  versions:
    - name: v1alpha1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Programmed, type: string, jsonPath: '.status.conditions[?(@.type=="Programmed")].status'}
      schema:
        openAPIV3Schema:
          description: A backend for vault references.
          type: object
          properties:
            spec:
              type: object
              required: [backend, prefix]
              properties:
                backend: {type: string}
                prefix: {type: string}
                description: {type: string}
                config: {x-kubernetes-preserve-unknown-fields: true}
                tags: {type: array, items: {type: string}}
                controlPlaneRef: {type: object, x-kubernetes-preserve-unknown-fields: true}
            status:
              type: object
              x-kubernetes-preserve-unknown-fields: true
              properties:
                conditions:
                  type: array
                  x-kubernetes-list-type: map
                  x-kubernetes-list-map-keys: [type]
                  items:
                    type: object
                    required: [type, status]
                    properties:
                      type: {type: string}
                      status: {type: string}
                      reason: {type: string}
                      message: {type: string}
                      observedGeneration: {type: integer, format: int64}
                      lastTransitionTime: {type: string, format: date-time}
