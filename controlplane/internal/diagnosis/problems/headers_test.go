package problems

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// TestIgnoredHeaderEditsAreDeclared in the data plane's proxy compares the rules with what an upstream receives.
func TestEditOfAGatewayHeaderIsNamed(t *testing.T) {
	t.Parallel()
	const (
		filter = ". A route's filters.request_headers can change it"
		realIP = "the gateway sets X-Real-IP after the plugins" + filter
	)
	kinds, _ := bundledSubjects()
	for _, test := range []struct{ plugin, config, path, reason string }{
		{
			"request-transformer", `{"add":{"headers":["X-A:b","x-forwarded-host:secret"]}}`, "add.headers",
			"the gateway sets X-Forwarded-Host after the plugins, unless the sender is in trusted_ips" + filter,
		},
		{"request-transformer-advanced", `{"rename":{"headers":["X-A:X-Real-IP"]}}`, "rename.headers", realIP},
		{"forward-auth", `{"upstream_headers":["X-Real-IP"]}`, "upstream_headers", realIP},
		{"openid-connect", `{"upstream_headers":[{"header":"X-Real-IP","path":["Host"]}]}`, "upstream_headers.header", realIP},
	} {
		in, err := schema.DecodeObject(fmt.Appendf(nil, `{"name":%q,"config":%s}`, test.plugin, test.config))
		if err != nil {
			t.Fatal(err)
		}
		var s summary
		s.applyRules(kinds.ByKind(kindPlugins).Schema, in, guardedFields{})
		got := slices.DeleteFunc(s.findings, func(f finding) bool { return f.check != ignoredField })
		want := []finding{{ignoredField, "it ignores a value of config." + test.path + ", because " + test.reason}}
		if !slices.Equal(got, want) {
			t.Errorf("%s %s: findings = %v, want %v", test.plugin, test.config, got, want)
		}
	}
}

// TestRoutesOnDroppedHeadersAreMistakes in the data plane's proxy compares the rule with what routes match.
func TestARouteOnADroppedHeaderIsRefused(t *testing.T) {
	t.Parallel()
	kinds, _ := bundledSubjects()
	c := newChecker(t)
	for fields, want := range map[string]string{
		`"headers":{"X-Tenant":["a"],"X-Forwarded-Ssl":["on"],"x_forwarded_for":["a"]}`: "",
		`"expression":"http.headers.x_forwarded_for == \"a\""`:                          "",
		`"headers":{"X-Tenant":["a"],"X-Consumer-Groups":["gold"]}`:                     "headers",
		`"expression":"lower(http.headers.x_consumer_id) ~ \"a\""`:                      "expression",
		`"expression":"http.headers.x%5Fforwarded%5Ffor == \"a\""`:                      "expression",
	} {
		route, err := schema.DecodeObject([]byte("{" + fields + "}"))
		if err != nil {
			t.Fatal(err)
		}
		got := ""
		for _, m := range Mistakes(plugins.Bundled().Set, kinds.ByKind(kindRoutes), route, "") {
			got += m.Field
		}
		listed := idsWith(drafted(t, c, []string{"routes a {" + fields + "}"}), "false_condition")
		if got != want || (len(listed) > 0) != (want != "") {
			t.Errorf("%s: got a mistake in %q and the problem for %v, want both for %q", fields, got, listed, want)
		}

		route["tags"] = []any{"allow-false_condition"}
		if got := Mistakes(plugins.Bundled().Set, kinds.ByKind(kindRoutes), route, ""); got != nil {
			t.Errorf("%s: got %v despite the tag", fields, got)
		}
	}
}
