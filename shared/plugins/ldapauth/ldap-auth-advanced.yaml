description: |
  [Authenticates users by LDAP search and bind](../how-to/ldap-auth-advanced.md), with groups and consumer mapping.
example: {ldap_host: ldap.example.com, start_tls: true, base_dn: "ou=people,dc=example,dc=com", attribute: uid}
failure: Wrong credentials get 401 and missing groups 403. While the server is down, uncached logins get 500.
reach_reviewed: true
form: {ldap_host: 127.0.0.1, base_dn: dc=walk, attribute: cn}
cases:
  - config: {ldap_host: 127.0.0.1, ldap_port: $SINK_PORT, base_dn: dc=a, attribute: cn, anonymous: $CONSUMER}
logins:
  - config: {ldap_host: 127.0.0.1, ldap_port: $LDAP_PORT, base_dn: dc=a, attribute: cn}
    request: {headers: {Authorization: 'LDAP {{print .User ":pw" | base64}}'}}
  - variant: without consumers
    config: {ldap_host: 127.0.0.1, ldap_port: $LDAP_PORT, base_dn: dc=a, attribute: cn, consumer_optional: true}
    request: {headers: {Authorization: 'LDAP {{print .User ":pw" | base64}}'}}
no_calls: It does not use HTTP.
