package openidconnect

import (
	"math"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/schema"
)

var (
	locations         = []string{"body", "header", "query"}
	sameSite          = []string{"Default", "Lax", "None", "Strict"}
	clientAuthMethods = []string{idp.SecretBasic, idp.SecretJWT, idp.SecretPost, idp.None, idp.PrivateKeyJWT, idp.SelfSignedTLS, idp.TLS}
)

var pluginSchema = &schema.Schema{
	Name:   "openid-connect",
	Fields: []schema.Field{schema.NoConsumer(), schema.ProtocolsHTTP(), configField()},
	TransformFor: func(o schema.Object, op schema.Op, stored schema.Object) error {
		storeCookieNames(o, stored)
		return omitDefaultSalt(o, op, stored)
	},
}

func configField() schema.Field {
	fields := slices.Concat(
		credentialFields(), claimFields(), loginFields(), sessionFields(), headerFields(), errorFields(),
		clientFields(), providerFields(), idp.ProxyFields(), cacheFields(), unsupportedFields(),
	)
	// The plugin reference follows the schema's order, so the most common fields come first.
	first := []string{"issuer", "client_id", "client_secret", "client_auth", "auth_methods", "scopes", "redirect_uri", "audience_required"}
	slices.Reverse(first)
	slices.SortStableFunc(fields, func(a, b schema.Field) int { return slices.Index(first, b.Name) - slices.Index(first, a.Name) })
	f := schema.PluginConfig(fields...).With(schema.Public, publicFields)
	f.Shorthands = append(renamedFields(), credentialClaims())
	f.Check = checkConfig
	f.CheckName = "openid_connect"
	return f.DefaultingNulls(saltField, "credential_claim", "introspection_hint", "login_tokens", "scopes", "upstream_access_token_header",
		"session_cookie_name", "session_remember_cookie_name") // for these two, see storeCookieNames
}

func unsupportedFields() []schema.Field {
	memcached := func(f schema.Field) schema.Field { return f.OnlyWhen("session_storage", "memcache", "memcached") }
	fields := []schema.Field{
		stringListField("response_type", "Response type of authorization requests.", "code").OnlyWhen("auth_methods", "authorization_code"),
		stringField("id_token_param_name", nil, "Header or argument that carries an ID token."),
		enumListField("id_token_param_type", locations, "Where to look for an ID token.", locations...).OnlyWhen("id_token_param_name"),
		stringField("introspection_accept", "application/json", "Media type of introspection responses."),
		stringField("userinfo_accept", "application/json", "Media type of userinfo responses."),
		stringField("upstream_introspection_jwt_header", nil, "Request header for a signed introspection response."),
		stringField("downstream_introspection_jwt_header", nil, "Response header for a signed introspection response."),
		stringField("upstream_user_info_jwt_header", nil, "Request header for a signed userinfo response."),
		stringField("downstream_user_info_jwt_header", nil, "Response header for a signed userinfo response."),
		stringListField("token_headers_replay", "Headers of token responses to copy to the client."),
		stringListField("token_headers_grants", "Grants that token_headers_replay applies to.").OnlyWhen("token_headers_replay"),
		stringField("token_headers_prefix", nil, "Prefix for the names in token_headers_replay.").OnlyWhen("token_headers_replay"),
		boolField("resolve_distributed_claims", false, "Fetches the claims that _claim_sources refers to."),
		numberField("http_version", 1.1, "HTTP version of calls to the provider."),
		enumField("proof_of_possession_dpop", "off", "Checks DPoP proofs.", "off", "optional", "strict"),
		numberField("dpop_proof_lifetime", 300, "Lifetime of a DPoP proof, in seconds.").OnlyWhen("proof_of_possession_dpop", "optional", "strict"),
		boolField("dpop_use_nonce", false, "Requires a server nonce in DPoP proofs.").OnlyWhen("proof_of_possession_dpop", "optional", "strict"),
		schema.RecordOf().Named("proof_of_possession_mtls_from_header").Described("Reads the client certificate from a header.").
			OnlyWhen("proof_of_possession_mtls", "optional", "strict"),
		schema.RecordOf().Named("token_exchange").Described("Exchanges tokens (RFC 8693).").OnlyWhen("token_exchange.subject_token_issuers"),
		schema.RecordOf().Named("protected_resource_metadata").Described("Publishes the resource's metadata (RFC 9728).").AsExtra(),
		urlField("token_exchange_endpoint", "Endpoint of the legacy token exchange."),
		boolField("cache_token_exchange", true, "Caches responses of the legacy token exchange.").OnlyWhen("token_exchange_endpoint"),
		schema.RecordOf(
			boolField("enabled", false, ""),
			stringField("directory", "default", ""),
			stringField("principal_by", nil, ""),
			stringListField("principal_claim", ""),
			boolField("error_on_miss", true, ""),
			boolField("match_consumer", true, ""),
			boolField("match_consumer_groups", true, ""),
			schema.RecordOf().Named("actors").AsUnsupported().OnlyWhen("enabled").AsExtra(),
			schema.RecordOf().Named("jit").AsUnsupported().OnlyWhen("enabled").AsExtra(),
		).Named("principals").Described("Looks up principals in Kong Identity.").OnlyWhen("principals.enabled"),
		schema.PrincipalsCache(),
		boolField("session_enforce_same_subject", false, "Requires all audiences in one cookie to have the same subject.").OnlyWhen("auth_methods", "session"),
		boolField("session_store_metadata", false, "Indexes stored sessions by subject.").OnlyWhen("session_storage", "memcache", "memcached", "redis"),
		boolField("session_hash_subject", false, "Hashes the subject in that index.").OnlyWhen("session_store_metadata"),
		memcached(stringField("session_memcached_host", "127.0.0.1", "Memcached host.")),
		memcached(schema.Port().Named("session_memcached_port").Defaults(11211).Described("Memcached port.")),
		memcached(stringField("session_memcached_socket", nil, "Memcached Unix socket.")),
		memcached(stringField("session_memcached_prefix", nil, "Prefix of Memcached keys.")),
		memcached(boolField("session_memcached_ssl_verify", true, "Verifies Memcached's TLS certificate.")),
	}

	for i := range fields {
		fields[i] = fields[i].AsUnsupported()
	}

	return append(fields,
		memcached(boolField("session_memcached_ssl", nil, "Connects to Memcached with TLS.").Except(true)),
		boolField("require_signed_request_object", nil, "Signs authorization requests (RFC 9101).").Except(true).OnlyWhen("auth_methods", "authorization_code"),
	)
}

// renamedFields accepts the names that older Kong versions use.
func renamedFields() []schema.Shorthand {
	var all []schema.Shorthand
	rename := func(old string, kind schema.Type, path ...string) {
		f := schema.Field{Name: old, Type: kind}
		if kind == schema.Array {
			f.Elements = &schema.Field{Type: schema.Any}
		}
		if kind == schema.String {
			f.LenMin = new(0) // the new field decides
		}

		read := func(config schema.Object) any { return schema.Get(config, strings.Join(path, ".")) }
		replaced := &schema.Deprecation{ReplacedWith: []schema.Replacement{{Path: path}}}
		all = append(all, schema.Shorthand{Field: f, Deprecation: replaced, Translate: read, Expand: func(v any) (schema.Object, error) {
			switch {
			case v == nil: // dumps list unused old names as null
				return schema.Object{}, nil
			case len(path) == 2:
				v = schema.Object{path[1]: v}
			case v == "off" && strings.HasSuffix(old, "_samesite"):
				v = "Default"
			}
			return schema.Object{path[0]: v}, nil
		}})
	}

	for _, cookie := range []string{"authorization", "session"} {
		rename(cookie+"_cookie_lifetime", schema.Number, cookie+"_rolling_timeout")
		rename(cookie+"_cookie_samesite", schema.String, cookie+"_cookie_same_site")
		rename(cookie+"_cookie_httponly", schema.Boolean, cookie+"_cookie_http_only")
	}
	rename("session_cookie_idletime", schema.Number, "session_idling_timeout")

	for _, name := range []string{"host", "socket", "prefix", "username", "password", "server_name"} {
		rename("session_redis_"+name, schema.String, "redis", name)
	}
	for _, name := range []string{"port", "connect_timeout", "read_timeout", "send_timeout", "cluster_max_redirections"} {
		rename("session_redis_"+name, schema.Integer, "redis", name)
	}
	for _, name := range []string{"host", "socket", "prefix"} {
		rename("session_memcache_"+name, schema.String, "session_memcached_"+name)
	}
	rename("session_memcache_port", schema.Integer, "session_memcached_port")
	rename("session_redis_cluster_maxredirections", schema.Integer, "redis", "cluster_max_redirections")
	rename("session_redis_ssl", schema.Boolean, "redis", "ssl")
	rename("session_redis_ssl_verify", schema.Boolean, "redis", "ssl_verify")
	rename("session_redis_cluster_nodes", schema.Array, "redis", "cluster_nodes")

	// Kong 3.2 removed these without a replacement.
	for _, f := range []schema.Field{
		stringField("session_strategy", "default", ""), stringField("session_compressor", "none", ""),
		numberField("session_cookie_renew", 600, ""), numberField("session_cookie_maxsize", 4000, ""),
	} {
		all = append(all, schema.Shorthand{Field: f.AsUnsupported(), Expand: func(any) (schema.Object, error) { return nil, nil }})
	}
	return all
}

// credentialClaims accepts the list of paths that replaces credential_claim in Kong 3.17, if it has at most one.
func credentialClaims() schema.Shorthand {
	f := schema.ArrayOf(schema.ArrayOf(schema.Field{Type: schema.String})).Named("credential_claims").As(schema.Public)
	return schema.Shorthand{Field: f, Expand: func(v any) (schema.Object, error) {
		paths, given := v.([]any)
		switch {
		case !given:
			return schema.Object{}, nil
		case len(paths) == 0:
			return schema.Object{"credential_claim": []any{}}, nil
		case len(paths) == 1:
			return schema.Object{"credential_claim": paths[0]}, nil
		}
		return nil, schema.Violate(f.Name, "more than one path is "+schema.MsgUnsupported)
	}}
}

func jwkRecord() schema.Field {
	fields := []schema.Field{stringListField("key_ops", "Permitted key operations."), stringListField("x5c", "X.509 certificate chain.")}
	for name := range strings.FieldsSeq("issuer kty use alg kid crv x y n e x5u x5t x5t#S256") {
		fields = append(fields, stringField(name, nil, "Public JWK parameter "+name+"."))
	}
	for name := range strings.FieldsSeq("k d p q dp dq qi oth r t") {
		fields = append(fields, stringField(name, nil, "Private JWK parameter "+name+".").AsReferenceable().AsEncrypted())
	}
	return schema.RecordOf(fields...)
}

func claimHeaders() schema.Field {
	path := stringListField("path", "Path of the claim.").AsRequired()
	path.LenMin = new(1)
	return schema.ArrayOf(schema.RecordOf(schema.HeaderName().Named("header").AsRequired().Described("Header name."), path))
}

func algorithmNames() (names []string) {
	for _, a := range idp.Algorithms {
		names = append(names, string(a))
	}
	return names
}

func stringField(name string, value any, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.String, Default: value, Description: description}
}

func boolField(name string, value any, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Boolean, Default: value, Description: description}
}

func numberField(name string, value any, description string) schema.Field {
	return schema.Field{Name: name, Type: schema.Number, Default: value, Description: description, Between: []float64{0, math.MaxInt32}}
}

func urlField(name, description string) schema.Field {
	return schema.URL().Named(name).Described(description)
}

func urlListField(name, description string) schema.Field {
	return schema.ArrayOf(schema.URL().AsReferenceable()).Named(name).Described(description)
}

func referenceListField(name, description string) schema.Field {
	return schema.ArrayOf(schema.Field{Type: schema.String, Referenceable: true}).Named(name).Described(description)
}

func stringListField(name, description string, defaults ...string) schema.Field {
	f := schema.ArrayOf(schema.Field{Type: schema.String}).Named(name).Described(description)
	if defaults == nil {
		return f
	}
	values := make([]any, len(defaults))
	for i, v := range defaults {
		values[i] = v
	}
	return f.Defaults(values)
}

func enumField(name string, value any, description string, values ...string) schema.Field {
	return schema.OneOf(values...).Named(name).Defaults(value).Described(description)
}

func enumListField(name string, defaults []string, description string, values ...string) schema.Field {
	f := stringListField(name, description, defaults...)
	f.Elements = new(schema.OneOf(values...))
	return f
}
