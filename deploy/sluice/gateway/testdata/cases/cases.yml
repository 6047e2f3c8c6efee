secrets:
  "{vault://remote/given/header}": "X-Token:t"
skip_plugins: [basic-auth]
tests:
- request: {path: /orders}
  expect: {status: 401, route: orders, consumer: null, upstream: false, headers: {WWW-Authenticate: {contains: Key}}}
- request: &order {method: post, path: "/x/../orders/7?a=b", headers: {apikey: k, Expect: 100-continue}, body: {count: 1}}
  expect:
    status: 200
    service: orders
    consumer: alice
    headers: {RateLimit-Remaining: 1}
    upstream: {method: POST, host: orders.test, path: "/v1/7?a=b", headers: {apikey: null, Host: orders.test}, body: {count: 1.0}}
- {request: *order, expect: {status: 200}}
- {request: *order, expect: {status: 429}}
- {request: {scheme: https, host: office.test, client_ip: 10.1.2.3}, expect: {status: 200, route: office}}
- {request: {scheme: https, host: office.test}, expect: {status: 403}}
- {request: {path: /checked}, expect: {upstream: false}}
- {request: {path: /given}, expect: {upstream: {headers: {X-Token: t}}}}
- {request: {path: /missing}, expect: {status: 503}}
- {request: {port: 9000}, expect: {route: partners}}
- request: {path: /pool}
  upstream_response: {body: {id: 1, secret: s}}
  expect: {body: {id: 1, secret: null}, upstream: {host: a.test}}
- {request: {path: /pool}, expect: {headers: {X-Cache-Status: Hit}, upstream: false}}
- {request: {method: HEAD, path: /direct}, expect: {status: 200, upstream: {host: 127.0.0.1}}}
- {request: {path: /nowhere}, expect: {status: 404, route: null}}
- {request: {path: /%zz}, expect: {status: 400}}
