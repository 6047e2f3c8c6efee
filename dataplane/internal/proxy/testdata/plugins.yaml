plugins:
- name: clock
consumers:
- username: visitor
- {username: ada, custom_id: crm-1, keyauth_credentials: [{key: tulip}]}
- {username: ben, keyauth_credentials: [{key: violet}], plugins: [{name: rate-limiting, config: {day: 50}}]}
services:
- url: http://${first}
  routes:
  - paths: [/members]
    plugins: [{name: key-auth, config: {key_names: [token], key_in_body: true}}]
  - paths: [/lobby]
    plugins: [{name: key-auth, config: {key_names: [token], anonymous: visitor, hide_credentials: true}}]
  - paths: [/search]
    plugins: [{name: rate-limiting, config: {minute: 1, day: 2}}]
  - paths: [/export]
    plugins:
    - name: rate-limiting
      config: {hour: 1, limit_by: header, header_name: x-tenant, hide_client_headers: true, error_code: 509, error_message: One export an hour}
  - paths: [/sms]
    plugins: [{name: response-ratelimiting, config: {limits: {texts: {day: 3}}}}]
  - id: abcdef00-1111-4222-8333-444444444441 # part of the cache key
    paths: [/catalog]
    plugins: [{name: proxy-cache, config: {strategy: memory, cache_ttl: 90}}]
  - paths: [/news]
    plugins: [{name: proxy-cache, config: {strategy: memory, cache_control: true, vary_headers: [x-zone], vary_query_params: [page]}}]
  - paths: [/closed]
    plugins: [{name: request-termination}]
  - paths: [/robots.txt]
    plugins: [{name: request-termination, config: {status_code: 200, content_type: text/plain, body: "Disallow: /"}}]
  - name: inspect
    paths: [/inspect]
    plugins: [{name: request-termination, config: {status_code: 202, echo: true, trigger: dry-run}}]
routes:
- paths: [/v1]
  plugins: [{name: request-termination, config: {status_code: 410, message: Use v2}}]
