services:
- url: http://${first}
  routes:
  - {paths: [/app]}
  - {paths: [/vhost], preserve_host: true}
  - {paths: [/stream], request_buffering: false, response_buffering: false}
- {url: "http://${first}", read_timeout: 10, retries: 1, routes: [{paths: [/impatient]}]}
- {url: "http://${refused}", routes: [{paths: [/down]}]}
- {host: unknown.test, routes: [{paths: [/unresolved]}]}
- {host: vacant.pool, routes: [{paths: [/vacant]}]}
- {host: pair.pool, routes: [{paths: [/pair]}]}
- {host: named.pool, routes: [{paths: [/named]}]}
- {host: half.pool, retries: 1, routes: [{paths: [/half]}]}
- {host: tenant.pool, routes: [{paths: [/tenant]}]}
- {host: cart.pool, routes: [{paths: [/cart]}]}
- {host: fragile.pool, routes: [{paths: [/fragile]}]}
upstreams:
- {name: vacant.pool}
- {name: pair.pool, targets: &both [{target: "${first}"}, {target: "${second}"}]}
- {name: named.pool, host_header: inner.test, targets: [{target: "${first}"}]}
- {name: half.pool, targets: [{target: "${refused}"}, {target: "${second}"}]}
- {name: tenant.pool, algorithm: consistent-hashing, hash_on: header, hash_on_header: x-tenant, targets: *both}
- {name: cart.pool, algorithm: consistent-hashing, hash_on: cookie, hash_on_cookie: cart, targets: *both}
- {name: fragile.pool, healthchecks: {passive: {unhealthy: {http_failures: 1}}}, targets: [{target: "${first}"}]}
