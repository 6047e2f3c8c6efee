description: Authenticates users by the password hashes of an htpasswd file, without consumers. Kong does not have it.
example: {htpasswd: "{vault://env/staff-htpasswd}", realm: Staff}
failure: Missing or wrong credentials get 401. If too many password checks are pending, the request gets 503.
reach_reviewed: true
form: {htpasswd: "walk:{PLAIN}walk"}
cases:
  - config: {htpasswd: "a:{PLAIN}b"}
    stream_error: Unauthenticated
    responds: true
benchmark: {config: {htpasswd: "u:{PLAIN}p"}, headers: ["Authorization: Basic dTpw"]}
logins:
  - config: {htpasswd: "alice:{PLAIN}pw\nbob:{PLAIN}pw"}
    request: {headers: {Authorization: 'Basic {{print .User ":pw" | base64}}'}}
