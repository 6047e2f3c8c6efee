package jwtsigner

import (
	"maps"
	"math"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// The two tokens have the same fields, as have the checks of a JWT and of an introspection response. In
// the names of fields and JSON tags, "*" stands for the prefix, such as access_token or
// channel_token_introspection.
const (
	accessToken  = "access_token"
	channelToken = "channel_token"
	introspected = "_introspection"
)

var (
	text       = schema.Field{Type: schema.String, Visibility: schema.Public}
	maybeEmpty = schema.Field{Type: schema.String, Visibility: schema.Public, LenMin: new(0)}
	secret     = schema.Field{Type: schema.String, Referenceable: true, Encrypted: true}
	list       = schema.ArrayOf(text)
	claimMap   = schema.MapOf(text, schema.Field{Type: schema.String}).Defaults(schema.Object{})
	on         = schema.Field{Type: schema.Boolean, Default: true}
	off        = schema.Field{Type: schema.Boolean, Default: false}
	duration   = schema.Field{Type: schema.Number, Between: []float64{0, math.MaxInt32}}
	offset     = schema.Field{Type: schema.Number, Default: 0, Between: []float64{math.MinInt32, math.MaxInt32}}
	header     = schema.Field{Type: schema.String, Visibility: schema.Public, LenMin: new(0), Check: checkHeader, CheckName: "token_header"}
)

var pluginSchema = &schema.Schema{
	Name:   "jwt-signer",
	Fields: []schema.Field{schema.NoConsumer(), schema.ProtocolsHTTP(), configField()},
}

// accessDefaults are the defaults that the channel token lacks. Null turns these fields off.
var accessDefaults = map[string]any{
	"access_token_request_header":     "Authorization",
	"access_token_upstream_header":    "Authorization:Bearer",
	"access_token_introspection_hint": "access_token",
}

func configField() schema.Field {
	fields := []schema.Field{
		text.Named("realm").Described("Realm of WWW-Authenticate. Defaults to the request's host."),
		off.Named("enable_hs_signatures").Described("Accepts HMAC signatures by the oct keys of the JWKS."),
		idp.TokenPolicyField(),
		off.Named("enable_instrumentation").AsUnsupported().Described("Logs the duration of each step."),
		claimMap.Named("add_claims").Described("Claims to add to both tokens if absent. A value that is JSON is decoded."),
		claimMap.Named("set_claims").Described("Claims to set in both tokens."),
	}

	add := func(prefix string, templates []schema.Field) {
		for _, f := range templates {
			f.Name = strings.Replace(f.Name, "*", prefix, 1)
			if value, found := accessDefaults[f.Name]; found {
				f.Default = value
			}
			fields = append(fields, f)
		}
	}

	for _, kind := range []string{accessToken, channelToken} {
		add(kind, verificationFields())
		add(kind+"_jwks_uri", keySourceFields("Seconds between fetches of the JWKS; 0 means 3600."))
		add(kind, ruleFields())
		add(kind+introspected, ruleFields())
		add(kind, signingFields(kind))
		add(kind+"_keyset", keySourceFields("Seconds between rotations; 0 means never. For a URL, seconds between fetches; 0 means 3600."))
	}

	f := schema.PluginConfig(fields...)
	f.Check = checkConfig
	f.CheckName = "jwt_signer"
	return f.DefaultingNulls(slices.Collect(maps.Keys(accessDefaults))...)
}

func verificationFields() []schema.Field {
	return []schema.Field{
		header.Named("*_request_header").Described("Header that carries the token, with or without the scheme Bearer. It is removed."),
		off.Named("*_optional").Described("Admits requests without this token."),
		schema.URL().Named("*_jwks_uri").Described("URL of the keys that verify a JWT."),
		on.Named("verify_*_signature").Described("Verifies a JWT's signature."),
		on.Named("*_endpoints_ssl_verify").Described("Verifies the TLS certificates of the JWKS, keyset and introspection URLs."),
		on.Named("enable_*_introspection").Described("Accepts opaque tokens, by introspection."),
		schema.URL().Named("*_introspection_endpoint").Described("URL of the introspection endpoint."),
		secret.Named("*_introspection_authorization").Described("Authorization header of introspection requests."),
		{
			Name:        "*_introspection_body_args",
			Type:        schema.String,
			Check:       checkForm,
			CheckName:   "form",
			Description: "Extra URL-encoded arguments of introspection requests.",
		},
		maybeEmpty.Named("*_introspection_hint").Described("The token_type_hint of introspection requests."),
		duration.Named("*_introspection_timeout").Described("Timeout of an introspection request, in milliseconds. Defaults to 10000."),
		list.Named("*_introspection_jwt_claim").Described("Claim of the introspection response that holds a JWT, whose claims are then signed."),
		on.Named("cache_*_introspection").Described("Caches an active token until it expires, at most for an hour."),
		on.Named("trust_*_introspection").
			Described("After introspection, skips the checks for JWTs, except those of subject, audience and scopes where it has none of its own."),
	}
}

func keySourceFields(period string) []schema.Field {
	return []schema.Field{
		{Name: "*_client_username", Type: schema.String, Referenceable: true, Description: "Username for Basic authentication at the URL."},
		secret.Named("*_client_password").Described("Password for Basic authentication at the URL."),
		schema.ForeignTo("certificates", "").Named("*_client_certificate").Described("Certificate to present at the URL (mTLS)."),
		duration.Named("*_rotate_period").Defaults(0).Described(period),
	}
}

func ruleFields() []schema.Field {
	check := func(name, claim, meaning string) []schema.Field {
		return []schema.Field{
			on.Named("verify_*_" + name).Described("Checks the " + meaning + "."),
			list.Named("*_" + name + "_claim").Defaults([]any{claim}).Described("Claim with the " + meaning + ". More elements select a nested claim."),
		}
	}

	return slices.Concat(
		check("expiry", "exp", "expiry"),
		[]schema.Field{
			off.Named("verify_*_notbefore").Described("Requires the start of validity, which is checked whenever present, with a minute of clock skew."),
			list.Named("*_notbefore_claim").Defaults([]any{"nbf"}).Described("Claim with the start of validity."),
		},
		check("issuer", "iss", "issuer"),
		check("subject", "sub", "subject"),
		check("audience", "aud", "audience"),
		check("scopes", "scope", "scopes"),
		[]schema.Field{
			offset.Named("*_leeway").Described("Tolerated clock skew, in seconds."),
			list.Named("*_issuers_allowed").Described("Accepted issuers. Unset accepts all."),
			list.Named("*_subjects_allowed").Described("Accepted subjects. Unset accepts all."),
			list.Named("*_audiences_allowed").Described("Accepted audiences. Unset accepts all."),
			list.Named("*_scopes_required").Described("The token needs all space-separated scopes of one entry."),
			schema.ArrayOf(list).Named("*_required_claims").Described("Claims that must be present."),
			schema.ArrayOf(list).Named("*_optional_claims").Described("Claims that are checked only if present."),
			list.Named("*_consumer_claim").Described("Claim that selects a consumer."),
			schema.ArrayOf(schema.OneOf("id", "username", "custom_id")).Named("*_consumer_by").Defaults([]any{"username", "custom_id"}).
				Described("Consumer fields to compare that claim with, in order."),
		},
	)
}

func signingFields(kind string) []schema.Field {
	algorithms := strings.Fields("RS256 RS512 PS256 PS384 PS512 ES256 ES384 ES512 EdDSA HS256 HS384 HS512")
	// All workspaces share the generated keysets, so whoever can name one can sign tokens for the others' upstreams.
	keyset := text.As(schema.PublicURL).ReachingWhen(schema.ReachAllTraffic, func(o schema.Object) bool { return usesGeneratedKeys(o, kind) })
	return []schema.Field{
		on.Named("*_signing").Described("Sends a new token upstream."),
		header.Named("*_upstream_header").Described("Header for the new token; NAME:Bearer adds the scheme. Without it, nothing is signed."),
		header.Named("original_*_upstream_header").Described("Header for the client's token."),
		text.Named("*_issuer").Defaults("kong").Described("The new iss claim. The old one becomes original_iss."),
		keyset.Named("*_keyset").Defaults("kong").Described("Name of a generated keyset, or the URL of a JWKS with private keys."),
		schema.OneOf(algorithms...).Named("*_signing_algorithm").Defaults("RS256").Described("Signature algorithm. HMAC needs a keyset URL."),
		offset.Named("*_upstream_leeway").Described("Seconds to add to the exp claim."),
		list.Named("remove_*_claims").Defaults([]any{}).Described("Claims to remove, before any are added or set."),
		claimMap.Named("add_*_claims").Described("Claims to add if absent. Overrides add_claims."),
		claimMap.Named("set_*_claims").Described("Claims to set. Overrides set_claims."),
	}
}
