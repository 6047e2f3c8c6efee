package problems

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/controlplane/internal/catalog"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// ignoredFields lists, by plugin or vault, the fields that are accepted without effect so that Kong's configs load.
var ignoredFields = map[string][]struct {
	// paths and modes are separated by spaces. modes limits the entry to some values of config.mode.
	paths, modes, reason string
}{
	"hcv":           {{paths: "aws_login_path azure_login_path gcp_login_path", reason: "the cloud auth methods are not supported"}},
	"ai-mcp-oauth2": {{paths: "max_request_body_size", reason: "the plugin does not read the body"}},
	"ai-mcp-proxy": {
		{
			paths:  "server.session.strategy server.session.session_ttl server.session.client.secrets server.session.redis.host",
			reason: "the gateway serves MCP without sessions",
		},
		{
			paths: "tools.method tools.path tools.host tools.scheme tools.headers tools.query tools.parameters tools.request_body tools.responses",
			modes: "listener passthrough-listener", reason: "this mode converts no tools",
		},
		{
			paths: "acl_attribute_type access_token_claim_field consumer_identifier include_consumer_groups logging max_request_body_size",
			modes: "conversion-only", reason: "the listener's config decides",
		},
		{
			paths: "server.tag server.timeout server.forward_client_headers",
			modes: "conversion-only passthrough-listener", reason: "this mode makes no calls of its own",
		},
		{paths: "server.tag", modes: "conversion-listener", reason: "this mode serves only its own tools"},
		{paths: "server.tool_prefix", modes: "listener conversion-listener conversion-only", reason: "only a passthrough-listener has a prefix"},
	},
}

// findIgnoredFields skips fields that have their default, as those of a dump do.
func (s *summary) findIgnoredFields(of *schema.Schema, o schema.Object) {
	entries := ignoredFields[text(o, "name")]
	if entries == nil {
		return
	}
	given := catalog.WithoutDefaults(of, o)["config"]
	for _, e := range entries {
		if e.modes != "" && !slices.Contains(strings.Fields(e.modes), text(o, "config.mode")) {
			continue
		}
		paths := slices.DeleteFunc(strings.Fields(e.paths), func(path string) bool { return !hasValue(given, path) })
		if len(paths) > 0 {
			s.report(ignoredField, "it ignores config.%s, because %s", strings.Join(paths, ", config."), e.reason)
		}
	}
}

// hasValue reports whether a dotted path, which may lead through lists, has a value that is not null or empty.
func hasValue(value any, path string) bool {
	switch v := value.(type) {
	case []any:
		return slices.ContainsFunc(v, func(element any) bool { return hasValue(element, path) })
	case schema.Object:
		if path == "" {
			return len(v) > 0
		}
		name, rest, _ := strings.Cut(path, ".")
		return hasValue(v[name], rest)
	}
	return value != nil
}
