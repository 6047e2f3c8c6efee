example: {algorithms: [hmac-sha256], enforce_headers: [request-line], validate_request_body: true}
failure: A missing or wrong signature gets 401, unless `anonymous` is set. A body over 128 MiB fails digest verification. [Sign requests with HMAC](../how-to/hmac-auth.md) gives the header's format and the string to sign, and shows how to find a client's mistake.
reach_reviewed: true
cases:
  - config: {validate_request_body: true, anonymous: $CONSUMER}
    stream_error: Unimplemented
logins:
  - entities: {hmacauth_credentials: [{username: "{{.User}}", secret: secret, consumer: {id: "{{.ID}}"}}]}
    request:
      headers:
        X-Date: '{{.Now.Format "Mon, 02 Jan 2006 15:04:05 GMT"}}'
        X-Nonce: "{{.N}}"
        Authorization: >-
          hmac username="{{.User}}", algorithm="hmac-sha256", headers="x-date x-nonce",
          signature="{{printf "x-date: %s\nx-nonce: %d" (.Now.Format "Mon, 02 Jan 2006 15:04:05 GMT") .N | hmac "secret" | base64}}"
