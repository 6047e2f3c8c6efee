package plugins_test

import (
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A field that Kong added in 3.16 accepts its default and null, and is refused by name with another value.
func TestFieldsOfKong316(t *testing.T) {
	const queues = "datadog http-log opentelemetry statsd zipkin"
	const limiters = "rate-limiting rate-limiting-advanced response-ratelimiting"
	type object = schema.Object

	for _, test := range []struct {
		plugins, path  string
		initial, other any
	}{
		{"acl", "allow_when", []any{}, []any{"true"}},
		{"acl", "deny_when", []any{}, []any{"true"}},
		{queues, "queue.failure_threshold", 0, 5},
		{queues, "queue.breaker_cooldown", 60, 5},
		{"oas-validation", "rfc9457_error_response", false, true},
		{"openid-connect", "protected_resource_metadata", object{"resource": nil}, object{"resource": "https://api.test"}},
		{"opentelemetry", "metrics", object{"enable_principal_attribute": false}, object{"endpoint": "http://m.test", "enable_principal_attribute": true}},
		{"proxy-cache proxy-cache-advanced", "cache_by_principal", false, true},
		{"request-transformer-advanced", "max_request_body_size", -1, 1024},
		{"request-validator", "enforcement_mode", "block", "log_only"},
		{limiters, "redis.cloud_authentication", object{"oauth": object{"ssl_verify": true, "timeout": 10000}}, object{"auth_provider": "oauth"}},
		{
			"upstream-oauth", "client",
			object{"private_key_jwt_alg": "RS256", "private_key_jwt_include_kid": true, "private_key_jwt_key": nil},
			object{"auth_method": "private_key_jwt", "private_key_jwt_key": object{"key_id": "k"}},
		},
	} {
		for name := range strings.FieldsSeq(test.plugins) {
			path := strings.Split(test.path, ".")
			field := path[len(path)-1]
			validate := func(value any) error {
				return validateConfig(t, plugins.Bundled().ByName(name), exampleWith(t, name, path, value))
			}

			if err := validate(test.initial); err != nil {
				t.Errorf("%s with the default of %s: %v", name, test.path, err)
			}
			if err := validate(nil); err != nil {
				t.Errorf("%s with a null %s: %v", name, test.path, err)
			}
			err := validate(test.other)
			if err == nil || !strings.Contains(err.Error(), field) || !strings.Contains(err.Error(), schema.MsgUnsupported) {
				t.Errorf("%s with %s = %v: got %v, want it named as not supported", name, test.path, test.other, err)
			}
		}
	}
}

// exampleWith returns a plugin's example config with a value at a path.
func exampleWith(t *testing.T, plugin string, path []string, value any) schema.Object {
	t.Helper()
	config := schema.Object{}
	if example := plugintest.Of(t, plugin).Example; example != "" {
		var err error
		if config, err = schema.DecodeObject([]byte(example)); err != nil {
			t.Fatal(err)
		}
	}

	record := config
	for _, name := range path[:len(path)-1] {
		if record[name] == nil {
			record[name] = schema.Object{}
		}
		record = record[name].(schema.Object)
	}
	record[path[len(path)-1]] = value
	return config
}
