# DECK_PORT is a port of the test, to which nothing may connect.
_format_version: "3.0"
services:
- name: orders
  url: https://orders.test/v1
  routes:
  - name: orders
    paths: [/orders]
    plugins:
    - name: key-auth
      config: {hide_credentials: true}
    - name: rate-limiting
      config: {second: 2, policy: redis, redis: {host: 127.0.0.1, port: ${{ env "DECK_PORT" }}}}
  - name: office
    protocols: [https]
    snis: [office.test]
    hosts: [office.test]
    plugins:
    - {name: ip-restriction, config: {allow: [10.0.0.0/8]}}
  - name: checked
    paths: [/checked]
    plugins:
    - {name: forward-auth, config: {url: 'http://127.0.0.1:${{ env "DECK_PORT" }}'}}
  - name: given-secret
    paths: [/given]
    plugins:
    - {name: request-transformer-advanced, config: {add: {headers: ["{vault://remote/given/header}"]}}}
    - {name: basic-auth}
  - name: missing-secret
    paths: [/missing]
    plugins:
    - {name: request-transformer-advanced, config: {add: {headers: ["{vault://remote/missing/header}"]}}}
  - {name: partners, paths: [/], listeners: [partners]}
  - {name: forgotten, paths: [/forgotten]}
- name: pool
  host: pool
  routes:
  - name: pool
    paths: [/pool]
    plugins:
    - {name: response-transformer, config: {remove: {json: [secret]}}}
    - {name: proxy-cache-advanced, config: {strategy: redis, redis: {host: 127.0.0.1, port: ${{ env "DECK_PORT" }}}}}
- name: direct
  url: http://127.0.0.1:${{ env "DECK_PORT" }}
  routes:
  - {name: direct, paths: [/direct]}
  plugins:
  - {name: rate-limiting-advanced, config: &limit {limit: [9], window_size: [1], strategy: cluster, sync_rate: 1}}
  - {name: service-protection, config: *limit}
upstreams:
- name: pool
  healthchecks: {active: {healthy: {interval: 0.001}, unhealthy: {tcp_failures: 1}}}
  targets: [{target: "a.test:80"}]
listeners:
- {name: partners, port: 9000, protocol: http}
vaults:
- {name: hcv, prefix: remote, config: {host: 127.0.0.1, port: ${{ env "DECK_PORT" }}, token: t}}
plugins:
- {name: tcp-log, config: {host: 127.0.0.1, port: ${{ env "DECK_PORT" }}}}
consumers:
- username: alice
  keyauth_credentials: [{key: k}]
