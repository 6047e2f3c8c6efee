package declarative_test

import (
	"fmt"
	"strings"
	"testing"
)

func TestEnterpriseDocuments(t *testing.T) {
	const (
		one, two = "00000000-0000-4000-8000-000000000001", "00000000-0000-4000-8000-000000000002"
		partial  = "partials: [{id: " + one + ", name: p, type: redis-ee, config: {host: shared.test, read_timeout: 7}}]\n"
		limits   = "{name: rate-limiting-advanced, id: " + two + ", model: null, config: {limit: [1], window_size: [60]}}"
		plugin   = "plugins: [" + limits + "]\n"
	)

	w := newFixture(t)
	for _, test := range []struct{ name, document, kind, field, want string }{
		{"consumer fields", "consumers: [{username: Ann, username_lower: ann, type: 0}]", "consumers", "username", "Ann"},
		{"an admin's consumer", "consumers: [{username: a, type: 2}]", "", "", `type="not supported by Sluice"`},
		{"a plugin of a model", "plugins: [{name: cors, model: m}]", "", "", `model="not supported by Sluice"`},
		{
			"link",
			partial + plugin + "plugins_partials: [{plugin: " + two + ", partial: " + one + ", path: config.redis}]",
			"plugins", "config", "host:shared.test",
		},
		{"link by name", partial + plugin + "plugins_partials: [{plugin: {id: " + two + "}, partial: p}]", "plugins", "config", "host:shared.test"},
		{"link without its plugin", partial + "plugins_partials: [{plugin: " + two + ", partial: p}]", "", "", "no plugin has the id"},
		{"link without its partial", plugin + "plugins_partials: [{plugin: " + two + ", partial: p}]", "", "", "partial 'p' does not exist"},
		{"malformed link", "plugins_partials: [1]", "", "", "expected a record with plugin and partial"},
		{
			"a partial wins over older field names",
			partial +
				"plugins: [{name: openid-connect, partials: [{name: p}], config: {issuer: 'http://a.test', session_redis_host: old.test, session_cookie_renew: 600}}]",
			"plugins", "config", "host:shared.test",
		},
		{
			"timeout yields to the newer fields",
			"partials: [{type: redis-ee, config: {timeout: 1, connect_timeout: 1, read_timeout: 5, send_timeout: null}}]",
			"partials", "config", "read_timeout:5 send_timeout:1 ",
		},
		{
			"overrides",
			"_info: {consumer_group_policy_overrides: true}\nconsumer_groups: [{name: g, plugins: [{name: rate-limiting-advanced, config: {limit: [9], window_size: [60]}}]}]",
			"consumer_group_plugins", "config", "limit:[9]",
		},
		{
			"custom entity",
			"services: [{name: s, host: a.test}]\ncustom_entities: [{type: degraphql_routes, id: " + one +
				", fields: {service: {name: s}, uri: /a, query: '{a}'}}]",
			"degraphql_routes", "id", one,
		},
		{
			"Kong's cost table",
			"graphql_ratelimiting_advanced_cost_decoration: [{type_path: Query.a}]",
			"graphql_ratelimiting_cost_decorations", "type_path", "Query.a",
		},
		{"invalid custom entity", "custom_entities: [{type: degraphql_routes, fields: {query: '{'}}]", "", "", "expected valid GraphQL"},
		{"custom entity without fields", "custom_entities: [{type: degraphql_routes, uri: /a}]", "", "", `uri="unknown field"`},
		{"unknown custom entity", "custom_entities: [{type: other}]", "", "", "expected an entity type"},
		{"scoped plugins", "consumer_groups: [{name: g, plugins: [" + limits + "]}]", "plugins", "name", "rate-limiting-advanced"},
		{
			"a membership that both ends list",
			"consumer_groups: [{id: " + one + ", name: g, consumers: [{username: c}]}]\nconsumers: [{id: " + two + ", username: c, groups: [{name: g}]}]",
			"consumer_group_consumers", "consumer", two,
		},
	} {
		_, err := w.load("_format_version: '3.0'\n" + test.document)
		got := fmt.Sprint(err)
		if err == nil && test.kind != "" {
			got = w.fieldValues(test.kind, test.field)
		}
		if !strings.Contains(got, test.want) || (err == nil) != (test.kind != "") {
			t.Errorf("%s: got %s, want %s", test.name, got, test.want)
		}
	}
}
