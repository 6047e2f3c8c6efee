package plugins_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// A field that Kong added in 3.16 or 3.17 accepts its default and null, and is refused by name with another value.
// Kong's published schemas lack config_risk_metrics and principals_cache, but its dumps have them.
func TestFieldsAfterKong315(t *testing.T) {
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
		{"ai-prompt-guard", "continue_on_detection", false, true},
		{"ai-prompt-guard", "rejection_mode", "none", "stealth"},
		{"forward-proxy", "keepalive_idle_timeout", nil, 0},
		{"forward-proxy", "keepalive_pool_size", nil, 10},
		{"json-threat-protection", "scan_multipart_parts", false, true},
		{"oas-validation", "rfc9457_error_response", false, true},
		{"openid-connect", "protected_resource_metadata", object{"resource": nil}, object{"resource": "https://api.test"}},
		{"openid-connect", "credential_claims", []any{[]any{"sub"}}, []any{[]any{"oid"}, []any{"sub"}}},
		{
			"openid-connect", "principals",
			object{"enabled": false, "actors": object{"enabled": false, "sources": nil}, "jit": object{"all_claims": false, "claims": nil}},
			object{"enabled": true, "actors": object{"enabled": true}},
		},
		{"opentelemetry", "client_certificate", nil, object{"id": someID}},
		{
			"opentelemetry", "metrics",
			object{"enable_credential_attribute": false, "max_export_batch_size": nil},
			object{"endpoint": "http://m.test", "enable_credential_attribute": true},
		},
		{"opentelemetry", "metrics", object{"enable_principal_attribute": false}, object{"endpoint": "http://m.test", "enable_principal_attribute": true}},
		{"prometheus", "config_risk_metrics", false, true},
		{"proxy-cache proxy-cache-advanced", "cache_by_principal", false, true},
		{limiters + " graphql-rate-limiting-advanced", "custom_key", nil, "team"},
		{"rate-limiting", "limit_by", "consumer", "principal"},
		{"rate-limiting", "limit_by", "consumer", "consumer-group"},
		{"rate-limiting-advanced", "identifier", "consumer", "principal"},
		{"rate-limiting-advanced", "compound_identifier", nil, []any{"ip", "principal"}},
		{"rate-limiting-advanced", "missing_identifier_behavior", "ip", "reject"},
		{"request-transformer-advanced", "max_request_body_size", -1, 1024},
		{"request-validator", "enforcement_mode", "block", "log_only"},
		{limiters, "redis.cloud_authentication", object{"oauth": object{"ssl_verify": true, "timeout": 10000}}, object{"auth_provider": "oauth"}},
		{
			"tcp-log", "queue",
			object{
				"breaker_cooldown": 60, "concurrency_limit": 1, "failure_threshold": 0, "initial_retry_delay": 0.01, "max_batch_size": 1,
				"max_bytes": nil, "max_coalescing_delay": 1, "max_entries": 10000, "max_retry_delay": 60, "max_retry_time": 60,
			},
			object{"max_entries": 5},
		},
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

// The cache of principals means nothing while their lookup is off, and the lookup is refused.
func TestPrincipalsCache(t *testing.T) {
	for _, name := range []string{"basic-auth", "key-auth", "openid-connect"} {
		p := plugins.Bundled().ByName(name)
		path := []string{"principals_cache"}
		if err := validateConfig(t, p, exampleWith(t, name, path, nil)); err != nil {
			t.Errorf("%s with null: %v", name, err)
		}

		config := exampleWith(t, name, path, schema.Object{"pepper": "secret"})
		if stored := storedConfig(t, name, config); stored["principals_cache"] != nil {
			t.Errorf("%s stores the unused %v", name, stored["principals_cache"])
		}

		config["principals"] = schema.Object{"enabled": true}
		if err := validateConfig(t, p, config); err == nil || !strings.Contains(err.Error(), "principals_cache: "+schema.MsgUnsupported) {
			t.Errorf("%s with the lookup on: got %v", name, err)
		}
	}
}

// One path in credential_claims is stored as credential_claim, which nodes of every version obey.
func TestCredentialClaims(t *testing.T) {
	for given, want := range map[string]string{
		`{"credential_claims":[["account","id"]]}`:                   "[account id]",
		`{"credential_claims":[["oid"]],"credential_claim":["oid"]}`: "[oid]",
		`{"credential_claims":[["oid"]],"credential_claim":["sub"]}`: "[oid]",
		`{"credential_claims":null,"credential_claim":["oid"]}`:      "[oid]",
		`{"credential_claims":null}`:                                 "[sub]",
		`{"credential_claims":[]}`:                                   "[]",
	} {
		config := decodeObject(t, given)
		config["issuer"] = "https://id.test"
		config["auth_methods"] = []any{"bearer"}

		stored := storedConfig(t, "openid-connect", config)
		if got := fmt.Sprint(stored["credential_claim"]); got != want || stored["credential_claims"] != nil {
			t.Errorf("%s: got %s and credential_claims %v, want only %s", given, got, stored["credential_claims"], want)
		}
	}
}

// With forward-proxy, the response phase always runs, which is what true asks of Kong.
func TestAllowResponseBuffering(t *testing.T) {
	for _, value := range []any{nil, false, true} {
		config := exampleWith(t, "forward-proxy", []string{"allow_response_buffering"}, value)
		if err := validateConfig(t, plugins.Bundled().ByName("forward-proxy"), config); err != nil {
			t.Errorf("%v: %v", value, err)
		}
	}
}

// A dump lists a rate limiter's unused expressions as null, beside its config.
func TestExpressions(t *testing.T) {
	kind := entity.NewKinds(entity.Options{Plugins: plugins.Bundled().Schema}).ByKind("plugins")
	for expressions, accepted := range map[string]bool{
		`null`:                                true,
		`{"custom_key":null,"minute":null}`:   true,
		`{"custom_key":null,"minute":"5*10"}`: false,
	} {
		plugin := decodeObject(t, `{"name":"rate-limiting","config":{"minute":1},"expressions":`+expressions+`}`)
		stored, err := kind.Schema.Process(plugin, schema.Insert, nil)
		_, isStored := stored["expressions"]
		if accepted && (err != nil || isStored) {
			t.Errorf("%s: got %v, stored: %t", expressions, err, isStored)
		}
		if !accepted && (err == nil || !strings.Contains(err.Error(), "expressions: "+schema.MsgUnsupported)) {
			t.Errorf("%s: got %v, want it named as not supported", expressions, err)
		}
	}
}

// A service's http_version is stored as http2, which nodes of every version obey.
func TestHTTPVersionOfService(t *testing.T) {
	stored, err := entity.Services.Schema.Process(decodeObject(t, `{"host":"a.test","http_version":"2"}`), schema.Insert, nil)
	if err != nil || stored["http2"] != true || stored["http_version"] != nil {
		t.Fatalf("got %v, %v, want only http2", stored, err)
	}

	for _, version := range []any{"1.1", nil} {
		updated, err := entity.Services.Schema.Process(schema.Object{"http_version": version}, schema.Update, stored)
		if _, isStored := updated["http2"]; err != nil || isStored {
			t.Errorf("after an update to %v: got %v, %v, want no http2", version, updated, err)
		}
	}

	_, err = entity.Services.Schema.Process(schema.Object{"http_version": "3"}, schema.Update, stored)
	if err == nil || !strings.Contains(err.Error(), "http_version") {
		t.Errorf("version 3: got %v", err)
	}
}

// A null does not excuse a field that Kong lacks too, even if another plugin has it.
func TestOtherFieldsStayUnknown(t *testing.T) {
	for name, path := range map[string]string{
		"rate-limiting":                  "custom_keys",
		"service-protection":             "custom_key",
		"graphql-rate-limiting-advanced": "missing_identifier_behavior",
		"tcp-log":                        "principals_cache",
	} {
		err := validateConfig(t, plugins.Bundled().ByName(name), exampleWith(t, name, []string{path}, nil))
		if err == nil || !strings.Contains(err.Error(), path+": unknown field") {
			t.Errorf("%s with %s: got %v", name, path, err)
		}
	}
}

func decodeObject(t *testing.T, text string) schema.Object {
	t.Helper()
	o, err := schema.DecodeObject([]byte(text))
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// storedConfig returns a plugin's config as it is stored.
func storedConfig(t *testing.T, plugin string, config schema.Object) schema.Object {
	t.Helper()
	kind := entity.NewKinds(entity.Options{Plugins: plugins.Bundled().Schema}).ByKind("plugins")
	stored, err := kind.Schema.Process(schema.Object{"name": plugin, "config": config}, schema.Insert, nil)
	if err != nil {
		t.Fatalf("%s: %v", plugin, err)
	}
	return stored["config"].(schema.Object)
}

// exampleWith returns a plugin's example config with a value at a path.
func exampleWith(t *testing.T, plugin string, path []string, value any) schema.Object {
	t.Helper()
	config := schema.Object{}
	if example := plugintest.Of(t, plugin).Example; example != "" {
		config = decodeObject(t, string(example))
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
