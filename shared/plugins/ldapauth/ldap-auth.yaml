example: {ldap_host: ldap.example.com, start_tls: true, base_dn: "ou=people,dc=example,dc=com", attribute: uid}
failure: |
  Wrong credentials or a failed TLS handshake cause a 401. While the server is down, cached results apply for `cache_ttl`; other
  requests get 500 within `timeout`, and the cause is logged. At most 100 connections are open to a server.
reach_reviewed: true
form: {ldap_host: 127.0.0.1, base_dn: dc=walk, attribute: cn}
cases:
  - config: {ldap_host: 127.0.0.1, ldap_port: $SINK_PORT, base_dn: dc=a, attribute: cn, anonymous: $CONSUMER}
logins:
  - config: {ldap_host: 127.0.0.1, ldap_port: $LDAP_PORT, base_dn: dc=a, attribute: cn}
    request: {headers: {Authorization: 'LDAP {{print .User ":pw" | base64}}'}}
no_calls: It does not use HTTP.
