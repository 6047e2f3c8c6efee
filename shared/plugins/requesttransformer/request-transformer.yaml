description: Edits the upstream request after routing, in the order remove, rename, replace, add, append. Values can be [templates](../traffic/bodies.md#templates).
example: {add: {headers: ["X-Gateway:sluice"]}, remove: {querystring: [debug]}}
failure: A request that [adds `..`](../traffic/routing.md#path-templates) to `replace.uri` gets 400. With rules for the body, one that [cannot be edited](../traffic/bodies.md#bodies-that-cannot-be-edited) gets 400, 413 or 415.
reach_reviewed: true
cases:
  - config: {remove: {body: [a]}}
benchmark: {config: {add: {headers: ["X-A:b"]}, remove: {headers: [X-C]}}}
no_denials: It only edits requests.
changes:
  - config: {add: {headers: ["X-Tenant:$(headers['x-user'])"]}}
  - {variant: rename, config: {rename: {headers: ["X-User:X-Tenant"]}}}
  - {variant: remove, config: {remove: {headers: [User-Agent]}}, only_alice: true}
  - {variant: query, config: {add: {querystring: ["tenant:$(headers['x-user'])"]}}}
  - {variant: path, config: {replace: {uri: "/$(headers['x-user'])"}}}
  - {variant: body, config: {add: {body: ["tenant:$(headers['x-user'])"]}}, body: '{"a":1}'}
  - {variant: request ID, config: {add: {headers: ["X-Correlation-ID:$(headers['x-request-id'])"]}}, cached: together}
