# The entities of a generated document, before plugins are added and fields are varied.
_format_version: "3.0"
ca_certificates: [{cert: $CERT}]
certificates: [{id: 3d0c1f0e-6f0e-4c57-9d55-3f1f4f3f7a01, cert: $CERT, key: $KEY}]
snis: [{name: shop.test, certificate: 3d0c1f0e-6f0e-4c57-9d55-3f1f4f3f7a01}]
listeners:
  - {name: first, port: 18080, hostname: a.test}
key_sets: [{name: signing}]
keys: [{name: current, kid: one, set: signing, pem: {private_key: $KEY}}]
vaults:
  - {name: env, prefix: my-env}
  - {name: aws, prefix: my-aws, config: {region: eu-west-1}}
services:
  - {name: shop, host: pool}
  - {name: billing, host: billing.test, protocol: https, port: 443}
  - {host: unnamed.test}
routes:
  - {name: orders, service: shop, paths: ['~/p/\w+']}
  - {name: fees, service: billing, paths: ['~/p/\w+/fees']}
  - {name: split, paths: [/split]}
  - {service: shop, paths: [/unnamed]}
route_backends: [{route: split, service: shop}, {route: split, service: billing}]
route_mirrors: [{route: orders, service: billing}]
upstreams: [{name: pool}]
targets: [{upstream: pool, target: "127.0.0.1:81"}, {upstream: pool, target: 127.0.0.2}]
consumers:
  - {username: alice, custom_id: "1"}
  - {username: bob, custom_id: "2"}
  - {username: Bob}
  - {custom_id: "3"}
consumer_groups: [{name: gold}]
consumer_group_consumers: [{consumer: alice, consumer_group: gold}]
consumer_group_plugins: [{consumer_group: gold, config: {limit: [5], window_size: [60]}}]
custom_plugins:
  - name: uploaded
    schema: |
      return {fields = {{config = {type = "record", fields = {{text = {type = "string", default = "a"}}, {size = {type = "integer"}}}}}}}
    handler: "return {PRIORITY = 1}\n"
cloned_plugins: [{name: second-limit, ref: rate-limiting}]
partials: [{name: cache, type: redis-ce, config: {host: redis.test}}]
plugins:
  - {name: rate-limiting, instance_name: fees, route: fees, config: {minute: 5}, partials: [{name: cache}]}
filter_chains: [{route: orders, filters: [{name: filter}]}]
acls: [{consumer: alice, group: staff}]
basicauth_credentials: [{consumer: alice, username: alice, password: alice-password}]
hmacauth_credentials: [{consumer: alice, username: alice, secret: alice-hmac}, {consumer: bob, username: bob}]
jwt_secrets: [{consumer: alice, key: alice, secret: alice-jwt}, {consumer: bob, key: bob}]
keyauth_credentials:
  - {consumer: alice, key: alice-key}
  - {consumer: bob, key: bob-key, ttl: 90000}
  - {consumer: bob, key: late-key, expires_at: 9000000000}
mtls_auth_credentials: [{consumer: alice, subject_name: alice.test}]
oauth2_credentials: [{consumer: alice, name: app, client_id: alice, client_secret: alice-oauth2}, {consumer: bob, name: app}]
degraphql_routes: [{service: shop, uri: /me, query: "{ me { id } }"}]
graphql_ratelimiting_cost_decorations: [{service: shop, type_path: Query.me}]
