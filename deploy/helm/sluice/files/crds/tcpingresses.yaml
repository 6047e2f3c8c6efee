apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: tcpingresses.configuration.konghq.com
spec:
  group: configuration.konghq.com
  scope: Namespaced
  names:
    kind: TCPIngress
    plural: tcpingresses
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
          description: Routes for TCP ports of stream_listen.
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
                      host: {type: string, description: The TLS server name.}
                tls:
                  type: array
                  items:
                    type: object
                    properties:
                      hosts: {type: array, items: {type: string}}
                      secretName: {type: string}
            status: {type: object, x-kubernetes-preserve-unknown-fields: true}
