example: {paranoia_level: 1, exclusions: [{rule: 941100, argument: json.html}]}
failure: |
  A request that the rules refuse gets 403. One that cannot be inspected in full gets 400, 413 or 415, unless `pass_uninspected` is set.
  One that waits 10 s for a turn gets 503. See [Firewall](../security/firewall.md).
reach_reviewed: true
harmless_fields: [exclusions.path] # of a URL
cases:
  - config: {max_body_size: 100000000, max_values: 1000000, core_rule_set: false, rules: 'SecRule ARGS "@streq refuse me" "id:1,deny"'}
benchmark:
  skip: scripts/bench compares it with ModSecurity
denials:
  - config: {}
    denied: {headers: {User-Agent: sqlmap}}
    allowed: {}
    status: 403
