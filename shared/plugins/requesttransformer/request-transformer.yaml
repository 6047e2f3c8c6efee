example: {add: {headers: ["X-Gateway:sluice"]}, remove: {querystring: [debug]}}
failure: With `remove` or `replace` rules for the body, one that [cannot be edited](../bodies.md#transformers) gets 400, 413 or 415.
reach_reviewed: true
cases:
  - config: {remove: {body: [a]}}
benchmark: {config: {add: {headers: ["X-A:b"]}, remove: {headers: [X-C]}}}
no_denials: It only edits requests.
