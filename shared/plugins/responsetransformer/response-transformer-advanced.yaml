example: {dots_in_keys: false, remove: {json: ["customers[*].phone"], if_status: [200-299]}}
failure: With `allow`, `remove`, `replace` or `transform` rules for JSON, a body that [cannot be edited](../traffic/bodies.md#limits-of-the-advanced-transformers) causes a 502. So does a function that fails or returns nothing.
reach_reviewed: true
cases:
  - config: {dots_in_keys: false, remove: {json: [a.b]}}
benchmark: {config: {add: {headers: ["X-A:b"]}, remove: {headers: [X-C]}}}
no_denials: It only edits responses.
