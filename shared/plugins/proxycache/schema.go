package proxycache

import (
	"fmt"
	"strings"

	"github.com/sluice-gateway/sluice/shared/schema"
)

var pluginSchema = &schema.Schema{
	Name: "proxy-cache",
	Fields: []schema.Field{
		schema.Protocols(schema.AllProtocols, schema.HTTPProtocols...),
		schema.PluginConfig(configFields("memory")...),
	},
	Checks: []schema.EntityCheck{{Fields: []string{"config"}, FuncName: "dictionary", Func: checkDictionary}},
}

func configFields(strategies ...string) []schema.Field {
	return []schema.Field{
		responseCodes(),
		schema.ArrayOf(schema.OneOf("HEAD", "GET", "POST", "PATCH", "PUT")).Named("request_method").AsRequired().
			Defaults([]any{"GET", "HEAD"}).
			Described("Request methods to cache; others bypass the cache. Responses to HEAD are never stored, even if it is listed."),
		schema.ArrayOf(schema.Field{Type: schema.String}).Named("content_type").As(schema.Public).AsRequired().
			Defaults([]any{"text/plain", "application/json"}).
			Described("Content types to cache, with exactly these parameters: application/json does not match application/json; charset=utf-8. * matches any type or subtype."),
		schema.Field{Name: "cache_ttl", Type: schema.Integer, Default: 300, Gt: new(float64(0))}.
			Described(
				"Seconds for which a response is fresh. With cache_control, the response's headers decide, and this is how long a stale response is kept for revalidation.",
			),
		schema.OneOf(strategies...).Named("strategy").AsRequired().
			Described("Where responses are stored. With memory, each node has its own cache, which a restart empties."),
		schema.Field{Name: "cache_control", Type: schema.Boolean, Default: false, Required: true}.
			Described("Store only what the upstream marks as cacheable, for as long as it says. Responses with private or no-store are never stored."),
		schema.Field{Name: "ignore_uri_case", Type: schema.Boolean, Default: false}.AsOptional().
			Described("Ignore the case of the path in the cache key."),
		schema.Field{Name: "storage_ttl", Type: schema.Integer}.
			Described("Seconds for which a response is kept, even when stale. When unset, it is dropped when it can no longer be served or revalidated."),
		memoryField(),
		schema.ArrayOf(schema.Field{Type: schema.String}).Named("vary_query_params").As(schema.Public).
			Described("Query parameters in the cache key; unset means all. Requests that differ only in others get the same response."),
		schema.ArrayOf(schema.Field{Type: schema.String}).Named("vary_headers").As(schema.Public).
			Described("Request headers in the cache key, besides credentials and those in the response's Vary."),
		schema.RecordOf(
			schema.Field{Name: "age", Type: schema.Boolean, Default: true}.Described("Add Age to cached responses."),
			schema.Field{Name: "X-Cache-Status", Type: schema.Boolean, Default: true}.Described("Add X-Cache-Status."),
			schema.Field{Name: "X-Cache-Key", Type: schema.Boolean, Default: true}.Described("Add X-Cache-Key."),
		).Named("response_headers").AsRequired().Described("Cache headers to add to responses."),
		schema.Field{Name: "cache_by_principal", Type: schema.Boolean, Default: false}.AsUnsupported().AsExtra(),
	}
}

func responseCodes() schema.Field {
	f := schema.ArrayOf(schema.Field{Type: schema.Integer, Between: []float64{100, 900}}).Named("response_code").AsRequired().
		Defaults([]any{200, 301, 404}).Described("Response statuses to cache. Other responses are not stored.")
	f.LenMin = new(1)
	return f
}

func memoryField() schema.Field {
	return schema.RecordOf(
		schema.Field{Name: "dictionary_name", Type: schema.String, Visibility: schema.Public, Default: "kong_db_cache", Required: true}.
			Described("Accepted for compatibility: a node has one memory for all responses."),
	).Named("memory").AsRequired().Described("Options of the memory strategy.")
}

// checkDictionary rejects a dictionary_name that is not a valid name for an nginx shared dictionary.
func checkDictionary(o schema.Object) error {
	name := schema.GetString(o, "config.memory.dictionary_name")
	if strings.ContainsFunc(name, func(r rune) bool {
		isDigit := r >= '0' && r <= '9'
		isLetter := (r >= 'a' && r <= 'z') || (r >= 'A' && r <= 'Z')
		return !isDigit && !isLetter && r != '_'
	}) {
		return fmt.Errorf("missing shared dict '%s'", name)
	}
	return nil
}
