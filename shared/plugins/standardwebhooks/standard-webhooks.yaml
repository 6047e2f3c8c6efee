example: {secret_v1: "{vault://env/webhook-secret}"}
failure: A missing or wrong signature, a timestamp outside the tolerance, or a body over 16 MiB, gets 400.
reach_reviewed: true
form: {secret_v1: d2Fsaw==}
cases:
  - config: {secret_v1: secret}
    stream_error: Unimplemented
denials:
  - config: {secret_v1: secret}
    denied: {body: '{}', headers: {Webhook-Id: a, Webhook-Timestamp: "{{.Now.Unix}}", Webhook-Signature: "v1,wrong"}}
    allowed:
      body: '{}'
      headers:
        Webhook-Id: a
        Webhook-Timestamp: "{{.Now.Unix}}"
        Webhook-Signature: 'v1,{{print "a." .Now.Unix "." .Body | hmac "secret" | base64}}'
    status: 400
    refuses: [websocket]
