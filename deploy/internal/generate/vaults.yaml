# Examples and failure behavior of the vaults for docs/plugins/. Links are relative to that folder.
# After a change, run `make generate`.
vaults:
  aws:
    example: {region: eu-west-1}
    failure: &vault |
      An unresolved secret never blocks a configuration, and never becomes an empty value: the entity that refers to it is
      [held back](../production/held-back.md). If a refresh fails, the last value [stays in use](../how-to/vaults.md#rotation-and-outages) for
      `resurrect_ttl`. Reads are retried every `neg_ttl`.
  azure:
    example: {vault_uri: "https://example.vault.azure.net", location: eastus}
    failure: *vault
  conjur:
    example: {endpoint_url: "https://conjur.example.com", account: my-org, login: host/gateway, api_key: "{vault://env/conjur-api-key}"}
    failure: *vault
  env:
    example: {prefix: APP_}
    failure: *vault
  file:
    example: {path: /run/secrets}
    failure: *vault
  fs:
    example: {prefix: /run/secrets}
    failure: *vault
  gcp:
    example: {project_id: my-project}
    failure: *vault
  hcv:
    example: {host: vault.internal, protocol: https, kv: v2, token: "{vault://env/vault-token}"}
    failure: *vault
