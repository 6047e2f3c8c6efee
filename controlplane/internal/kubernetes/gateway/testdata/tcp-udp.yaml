{kind: Service, metadata: {name: dns}, spec: {ports: [{name: tcp, port: 53}, {name: udp, port: 53, protocol: UDP}]}}
---
kind: EndpointSlice
metadata: {name: dns, labels: {kubernetes.io/service-name: dns}}
addressType: IPv4
ports: [{name: tcp, port: 1053}, {name: udp, port: 2053, protocol: UDP}]
endpoints: [{addresses: [10.0.0.1]}]
---
{kind: Service, metadata: {namespace: sluice, name: proxy}, spec: {type: LoadBalancer}}
---
{kind: GatewayClass, metadata: {name: own}, spec: {controllerName: sluice-gateway.github.io/controller}}
---
{kind: GatewayClass, metadata: {name: shared, annotations: {konghq.com/gatewayclass-unmanaged: "true"}}, spec: {controllerName: sluice-gateway.github.io/controller}}
---
{kind: Gateway, metadata: {name: own}, spec: {gatewayClassName: own, listeners: [{name: tcp, port: 53, protocol: TCP}, {name: udp, port: 53, protocol: UDP}]}}
---
{kind: Gateway, metadata: {name: shared}, spec: {gatewayClassName: shared, listeners: [{name: tcp, port: 53, protocol: TCP}, {name: udp, port: 53, protocol: UDP}]}}
---
{kind: TCPRoute, metadata: {name: dns}, spec: {parentRefs: [{name: own}, {name: shared}], rules: [{backendRefs: [{name: dns, port: 53}]}]}}
---
{kind: UDPRoute, metadata: {name: dns}, spec: {parentRefs: [{name: own}, {name: shared}], rules: [{backendRefs: [{name: dns, port: 53}]}]}}
---
{kind: Gateway, metadata: {name: mixed}, spec: {gatewayClassName: own, listeners: [{name: tcp, port: 80, protocol: TCP}, {name: http, port: 80, protocol: HTTP}]}}
