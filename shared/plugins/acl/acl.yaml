example: {allow: [internal]}
failure: A client outside the allowed groups gets 403. An unauthenticated one gets 401.
reach_reviewed: true
form: {allow: [friends]}
cases:
  - config: {allow: [a]}
    stream_error: Unauthenticated
    responds: true
