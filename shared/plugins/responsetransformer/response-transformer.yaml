example: {remove: {headers: [X-Powered-By], json: [internal_id]}}
failure: With `remove` or `replace` rules for the body, one that [cannot be edited](../traffic/bodies.md#bodies-that-cannot-be-edited) causes a 502.
reach_reviewed: true
cases:
  - config: {remove: {json: [a]}}
benchmark: {config: {add: {headers: ["X-A:b"]}, remove: {headers: [X-C]}}}
no_denials: It only edits responses.
