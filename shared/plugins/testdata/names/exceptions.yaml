# The code that may name a plugin outside its folder; see TestOnlyItsFolderNamesAPlugin.
# "in" is the start of a path. "names" defaults to all, and plugins/FOLDER stands for an import. The first match counts.

- in: shared/plugins/plugins.go
  why: It is the list of plugins.
- in: controlplane/internal/access/rule.go
  names: [acme, acme_storage, jwt-signer, sessions]
  why: What a stored RBAC rule grants must not follow from the plugins that a binary has.
- in: controlplane/internal/diagnosis/problems/liftedlists.go
  names: [geo-restriction, ip-restriction, request-transformer, request-transformer-advanced]
  why: It chooses the declared denials whose loss is refused. Each addition can stop a start, and needs an upgrade step.
- in: shared/internal/trait/credentials.go
  names: [jwt]
  why: It is a word with which the names of credentials end.

# Translators of other products' formats and APIs

- in: controlplane/internal/kubernetes/
  why: It translates Ingresses, the Gateway API and Kong's resources into plugins.
- in: controlplane/internal/commands/apispec/
  why: It translates OpenAPI into plugins.
- in: controlplane/internal/commands/migrate/
  why: It reads Kong's Admin API.
- in: controlplane/internal/config/dialect/
  why: It translates the configs of other versions of Kong.
- in: controlplane/internal/config/declarative/
  names: [acls, basicauth_credentials, consumer_group_plugins, degraphql_routes, graphql_ratelimiting_cost_decorations, jwt_secrets,
    mtls_auth_credentials, oauth2_authorization_codes, oauth2_credentials, sessions, plugins/basicauth]
  why: It reads and writes the lists and password hashes in the dumps of Kong and decK.
- in: controlplane/internal/access/login/
  names: [basic-auth, ldap-auth-advanced, openid-connect, session, plugins/ldapauth, plugins/openidconnect, plugins/session]
  why: Kong's admin_gui_auth and admin_gui_session_conf settings hold the names and configs of these plugins.
- in: controlplane/internal/admin/entities/groupoverride.go
  names: [consumer_group_plugins, rate-limiting-advanced]
  why: Kong's endpoint for the overrides of a consumer group has the plugin in its path.
- in: shared/runtimes/lua/kit/db.go
  names: [basicauth_credentials, keyauth_credentials]
  why: Lua code expects these credentials from kong.db as Kong stores them.
- in: shared/plugins/copies.go
  names: [plugins/basicauth]
  why: The setting basic_auth_password_hash keeps Kong's hashes for Lua copies of the plugin.

# Plugins that build on others

- in: shared/plugins/canary/
  names: [plugins/acl]
  why: Its config selects consumers by their ACL groups.
- in: shared/plugins/openidconnect/
  names: [plugins/oauth2]
  why: Its method kong_oauth2 accepts that plugin's tokens.
- in: shared/plugins/internal/fingerprint/
  why: A session looks for its credential in every kind, and the released pdk.View cannot list the kinds.
- in: shared/plugins/internal/authserver/
  names: [forward-auth, opa]
  why: It implements both plugins.
- in: shared/plugins/internal/origin/
  names: [cors]
  why: Its config decides which web pages may call the routes of other plugins.
- in: shared/plugins/internal/graphql/
  names: [graphql_ratelimiting_cost_decorations]
  why: It defines the entity for its plugin.

# The same word in another meaning

- {in: controlplane/internal/admin/rest/, names: [jwt], why: A query parameter.}
- {in: controlplane/internal/store/storetest/, names: [sessions], why: Admins' logins.}
- {in: shared/secrets/vault/, names: [jwt, oauth2], why: Vault's login methods.}
- {in: dataplane/internal/proxy/, names: [correlation-id], why: The end of a header's name.}
- {in: shared/entity/, names: [jwt, oauth2, redirect], why: Vault's login methods and a route filter.}
- {in: shared/plugins/internal/llm/proxy/, names: [jwt], why: A query parameter.}
- {in: shared/runtimes/lua/kit/, names: [redirect], why: The function ngx.redirect.}
- {in: shared/protocols/propagation/, names: [datadog], why: A format of trace headers.}
- {in: shared/pdk/record/, names: [session], why: A field of a stream's log entry.}
- {in: shared/plugins/, names: [acl, acls, datadog, jwt, redirect, session], why: Fields and values of other plugins' configs.}
- {in: shared/schema/internal/pluginfields/, names: [datadog, sessions], why: A format of trace headers and a prefix of Redis keys.}
- {in: shared/plugins/mocking/sequence.go, names: [retry], why: It is a field of server-sent events.}
