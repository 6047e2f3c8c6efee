{kind: Service, metadata: {name: dns}, spec: {ports: [{name: tcp, port: 53}, {name: udp, port: 53, protocol: UDP}]}}
---
kind: EndpointSlice
metadata: {name: dns, labels: {kubernetes.io/service-name: dns}}
addressType: IPv4
ports: [{name: tcp, port: 1053}, {name: udp, port: 2053, protocol: UDP}]
endpoints: [{addresses: [10.0.0.1]}]
---
{kind: TCPIngress, metadata: {name: a, annotations: {kubernetes.io/ingress.class: sluice}}, spec: {rules: [{port: 9000, backend: {serviceName: dns, servicePort: 53}}]}}
---
{kind: TCPIngress, metadata: {name: b, annotations: {kubernetes.io/ingress.class: sluice}}, spec: {rules: [{port: 9000, backend: {serviceName: dns, servicePort: 53}}]}}
---
{kind: TCPIngress, metadata: {name: passthrough, annotations: {kubernetes.io/ingress.class: sluice, konghq.com/protocols: tls_passthrough}}, spec: {rules: [{port: 9443, host: a.example.com, backend: {serviceName: dns, servicePort: 53}}]}}
---
{kind: TCPIngress, metadata: {name: broken, annotations: {kubernetes.io/ingress.class: sluice, konghq.com/plugins: missing}}, spec: {rules: [{port: 9443, host: b.example.com, backend: {serviceName: dns, servicePort: 53}}]}}
---
{kind: TCPIngress, metadata: {name: foreign, annotations: {}}, spec: {rules: [{port: 9001, backend: {serviceName: dns, servicePort: 53}}]}}
---
{kind: UDPIngress, metadata: {name: a, annotations: {kubernetes.io/ingress.class: sluice}}, spec: {rules: [{port: 9000, backend: {serviceName: dns, servicePort: 53}}]}}
---
kind: ConfigMap
metadata: {name: tcp}
data: {"7000": "default/dns:tcp", "7001": "default/dns:53:PROXY", "7002": "default/dns:53::PROXY", "7003": "default/missing:53", "7004": dns, x: "default/dns:53"}
---
{kind: ConfigMap, metadata: {name: udp}, data: {"7000": "default/dns:53"}}
