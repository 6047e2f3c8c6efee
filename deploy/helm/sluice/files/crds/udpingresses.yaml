apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: udpingresses.configuration.konghq.com
spec:
  group: configuration.konghq.com
  scope: Namespaced
  names:
    kind: UDPIngress
    plural: udpingresses
    categories: [kong-ingress-controller, kong]
  versions:
    - name: v1beta1
      served: true
      storage: true
      subresources: {status: {}}
      additionalPrinterColumns:
        - {name: Age, type: date, jsonPath: .metadata.creationTimestamp}
        - {name: Address, type: string, jsonPath: '.status.loadBalancer.ingress[*].ip'}
      schema:
        openAPIV3Schema:
          description: Routes for UDP ports of stream_listen.
          type: object
          properties:
            spec:
              type: object
              properties:
                rules:
                  type: array
                  items:
                    type: object
                    required: [port, backend]
                    properties:
                      port: {type: integer, minimum: 1, maximum: 65535}
                      backend:
                        type: object
                        required: [serviceName, servicePort]
                        properties:
                          serviceName: {type: string, minLength: 1}
                          servicePort: {type: integer, minimum: 1, maximum: 65535}
            status: {type: object, x-kubernetes-preserve-unknown-fields: true}
