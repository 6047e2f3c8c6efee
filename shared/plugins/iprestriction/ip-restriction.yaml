example: {allow: [10.0.0.0/8]}
failure: A denied client gets `status`, 403 by default. [Behind a load balancer](../traffic/load-balancers.md), list it in `trusted_ips`, or the balancer's own address is checked.
reach_reviewed: true
form: {allow: [10.0.0.0/8]}
cases:
  - config: {deny: [192.0.2.1]}
benchmark: {config: {allow: [127.0.0.0/8]}}
denials:
  - config: {deny: [192.0.2.1]}
    denied: {headers: {X-Real-IP: 192.0.2.1}}
    status: 403
