example: {allow: [DE, FR, GB]}
failure: >-
  A denied client gets `status`. On a node without the data of `geoip_database`, a config with a list responds with 503, and one without
  only removes the client's `X-Country-Code`. [Behind a load balancer](../traffic/load-balancers.md), list it in `trusted_ips`.
  See [Allow or deny countries](../how-to/countries.md).
reach_reviewed: true
form: {allow: [DE]}
cases:
  - config: {}
benchmark: {skip: it needs a database; see BenchmarkCountries in the package proxy}
denials:
  - config: {deny: [FR]}
    denied: {headers: {X-Real-IP: 192.0.2.1}}
    status: 403
  - variant: unknown
    config: {allow: [DE]}
    denied: {headers: {X-Real-IP: 10.0.0.1}}
    status: 403
changes:
  - {config: {}, only_alice: true}
