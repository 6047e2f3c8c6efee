package secretflow

import (
	"regexp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

// traits describes a plugin. The zero value assumes the worst.
type traits struct {
	sends Destination
	// sources are the config fields whose secrets are sent, or nil for all.
	sources []string
	// lua means that the plugin reaches the node only through the Lua code in its config.
	lua bool
	// onlyLua means that it changes the request only where that code does.
	onlyLua bool
	access  Access
	// reads and redirects, if not nil, select the entities that have that access instead.
	reads, redirects func(o schema.Object) bool
}

var bundled = byName(map[string]traits{
	"ai-proxy ai-proxy-advanced": {sends: ToProvider},
	"ai-mcp-proxy":               {sends: ToRoutes, sources: []string{"tools"}},
	"pre-function post-function": {lua: true, onlyLua: true, sources: []string{"rewrite", "access"}},
	"route-transformer-advanced": {lua: true},
	"upstream-oauth":             {access: Reads},

	"request-transformer request-transformer-advanced": {lua: true, access: Reads, redirects: changesHostOrPath},

	"canary exit-transformer forward-proxy nginx-directives route-by-header ai-response-transformer ai-a2a-proxy": {sends: Nowhere},

	`acme ai-mcp-oauth2 ai-prompt-decorator ai-prompt-guard ai-prompt-template ai-request-transformer aws-lambda azure-functions
	degraphql forward-auth graphql-rate-limiting-advanced grpc-gateway grpc-web hmac-auth json-threat-protection jwt-signer ldap-auth
	ldap-auth-advanced mocking oas-validation oauth2 oauth2-introspection opa openid-connect redirect request-validator standard-webhooks
	correlation-id zipkin`: {sends: Nowhere, access: Reads},

	"file-log http-log loggly syslog tcp-log udp-log": {sends: Nowhere, access: Logs},

	`acl basic-auth bot-detection cors datadog htpasswd-auth ip-restriction jwt key-auth mtls-auth opentelemetry prometheus proxy-cache
	request-size-limiting response-ratelimiting response-transformer response-transformer-advanced retry
	service-protection session statsd upstream-timeout`: {sends: Nowhere, access: Blind},

	// The value of a header becomes a key in the author's Redis.
	"rate-limiting rate-limiting-advanced ai-rate-limiting-advanced": {sends: Nowhere, access: Blind, reads: sets("header_name", "policies")},

	"request-termination": {sends: Nowhere, access: Blind, reads: sets("echo")},

	// An entry has the values of the request headers that the response varies by.
	"proxy-cache-advanced": {sends: Nowhere, access: Blind, reads: usesRedis},
})

func byName(groups map[string]traits) map[string]traits {
	all := map[string]traits{}
	for names, t := range groups {
		for name := range strings.FieldsSeq(names) {
			all[name] = t
		}
	}
	return all
}

// sets returns a test for whether a config sets any of the fields.
func sets(fields ...string) func(schema.Object) bool {
	return func(o schema.Object) bool {
		return slices.ContainsFunc(valuesOf(o, fields), func(v any) bool { return v != nil && v != false })
	}
}

func usesRedis(o schema.Object) bool { return schema.GetString(o, "config.strategy") == "redis" }

var hostEntry = regexp.MustCompile(`(?i)(^|:)\s*host\s*(:|$)|^\{vault://`)

// changesHostOrPath reports whether a transformer may select another application on the service's server.
func changesHostOrPath(o schema.Object) bool {
	headers := valuesOf(o, []string{"add.headers", "append.headers", "replace.headers", "rename.headers"})
	return schema.Get(o, "config.replace.uri") != nil || anyString(headers, hostEntry.MatchString)
}
