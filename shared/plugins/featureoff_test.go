package plugins_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/pdktest"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/keyauth"
	"github.com/sluice-gateway/sluice/shared/plugins/statsd"
	"github.com/sluice-gateway/sluice/shared/schema"
)

func TestUnsupportedFieldsOfFeaturesThatAreOff(t *testing.T) {
	const (
		oidc    = `"issuer":"http://a.test",`
		targets = `"targets":[{"route_type":"llm/v1/chat","auth":{"header_name":"a","header_value":"b"},"model":{"provider":"openai","name":"m"}}],`
	)
	all := plugins.All

	// In each config, %s stands for what turns the feature off or on.
	for _, test := range []struct{ plugin, config, off, on string }{
		{"openid-connect", oidc + `"session_memcached_ssl_verify":false,"session_memcached_ssl":true,"session_storage":%s`, `"cookie"`, `"memcached"`},
		{"openid-connect", oidc + `"session_memcache_prefix":"sessions","session_memcache_port":1,"session_storage":%s`, `"redis"`, `"memcache"`},
		{"openid-connect", oidc + `"dpop_use_nonce":true,"dpop_proof_lifetime":5,"proof_of_possession_dpop":%s`, `"off"`, `"strict"`},
		{"openid-connect", oidc + `"response_mode":"jwt","response_type":["token"]%s`, `,"auth_methods":["bearer"]`, ``},
		{"openid-connect", oidc + `"cluster_cache_items":["tokens"]%s`, ``, `,"cluster_cache_strategy":"redis"`},
		{"openid-connect", oidc + `"token_headers_prefix":"p","token_headers_replay":%s`, `[]`, `["a"]`},
		{"openid-connect", oidc + `"token_exchange":{"cache":{"enabled":true},"subject_token_issuers":%s}`, `null`, `[{"issuer":"http://b.test"}]`},
		{"oauth2", `"enable_password_grant":true,"persistent_refresh_token":%s`, `false`, `true`},
		{"pre-function", `"access":["return"],"ws_handshake":[],"ws_client_frame":[],"ws_upstream_frame":[],"ws_close":%s`, `[]`, `["return"]`},
		{"opentelemetry", `"traces_endpoint":"http://a.test","access_logs_endpoint":%s`, `null`, `"http://a.test"`},
		{
			"ai-proxy",
			`"route_type":"llm/v1/chat","auth":{"header_name":"a","header_value":"b"},"model":{"provider":"openai","options":{"response_streaming":%s}}`,
			`"allow"`, `"deny"`,
		},
		{"key-auth", `"principals":{"directory":"d","enabled":%s}`, `false`, `true`},
		{"basic-auth", `"brute_force_protection":{"redis":{"host":"r.test"},"strategy":%s}`, `"off"`, `"redis"`},
		{"opentelemetry", `"traces_endpoint":"http://a.test","metrics":{"push_interval":5,"endpoint":%s}`, `null`, `"http://a.test"`},
		{"proxy-cache-advanced", `"memory":{"dictionary_name":"d"},"redis":{"host":"r.test"},"strategy":%s`, `"redis"`, `"memory"`},
		{"ai-proxy-advanced", targets + `"vectordb":{"strategy":"redis"},"balancer":{"algorithm":%s}`, `"round-robin"`, `"semantic"`},
	} {
		plugin := all[slices.IndexFunc(all, func(p *pdk.Plugin) bool { return p.Name == test.plugin })]
		off, on := "{"+fmt.Sprintf(test.config, test.off)+"}", "{"+fmt.Sprintf(test.config, test.on)+"}"
		if _, err := pdktest.Config(plugin, off); err != nil {
			t.Errorf("%s %s: %v", test.plugin, off, err)
		}
		if _, err := pdktest.Config(plugin, on); !strings.Contains(fmt.Sprint(err), schema.MsgUnsupported) {
			t.Errorf("%s %s: got %v, want %q", test.plugin, on, err, schema.MsgUnsupported)
		}
	}
}

func TestStatsdAcceptsEnterpriseMetrics(t *testing.T) {
	for _, name := range []string{"cache_datastore_hits_total", "cache_datastore_misses_total"} {
		if _, err := pdktest.Config(statsd.Plugin, `{"metrics":[{"name":"`+name+`","stat_type":"counter","sample_rate":1}]}`); err != nil {
			t.Errorf("%s: %v", name, err)
		}
	}
}

func TestUnsupportedDefaultNeedsNoNulls(t *testing.T) {
	for realms, isDefault := range map[string]bool{
		`[{"scope":"cp"}]`:                         true,
		`[{"scope":"cp","id":null}]`:               true,
		`[{"scope":"cp","id":null,"region":null}]`: true,
		`[{"scope":"cp","region":"eu"}]`:           false,
		`[{"scope":"cp"},{"scope":"realm"}]`:       false,
		`[{"scope":"cp","unknown":null}]`:          false,
		`[{"scope":"realm"}]`:                      false,
	} {
		_, err := pdktest.Config(keyauth.Plugin, `{"identity_realms":`+realms+`}`)
		if accepted := err == nil; accepted != isDefault {
			t.Errorf("%s: got the error %v, want accepted = %t", realms, err, isDefault)
		}
	}
}
