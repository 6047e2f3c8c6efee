package problems

import (
	"fmt"
	"slices"
	"testing"

	"github.com/sluice-gateway/sluice/shared/plugins"
)

func TestWhichConfigsReplaceADenial(t *testing.T) {
	t.Parallel()
	c := newChecker(t)
	put(t, c, `routes r {}`)

	const address, secret = `"deny":["192.0.2.1"]`, `"remove":{"headers":["X-Secret"]}`
	const tool = `"tools":[{"name":"t","acl":{"deny":["eve"]}}]`
	const nginxDeny = `"server":[{"name":"deny","args":["192.0.2.1"]}]`
	for _, row := range []struct {
		plugin, broad, narrow string
		want                  bool
	}{
		{"ip-restriction", address, `"deny":["192.0.2.2"]`, true},
		{"ip-restriction", address, `"allow":["192.0.2.0/24"]`, true},
		{"ip-restriction", `"deny":["192.0.2.0/24"]`, `"deny":["192.0.2.0/25"]`, true},
		{"ip-restriction", `"deny":["2001:db8::1"]`, `"deny":["0.0.0.0/0"]`, true},
		{"ip-restriction", address, `"allow":["10.0.0.0/8"]`, false},
		{"ip-restriction", address, `"deny":["192.0.2.0/24"]`, false},
		{"ip-restriction", address, `"deny":["::ffff:192.0.2.1"]`, false},
		{"ip-restriction", address, `"allow":["192.0.2.0/24"],` + address, false},
		{"ip-restriction", `"deny":["192.0.2.0/24"]`, `"deny":["192.0.2.0/25","192.0.2.128/25"]`, false},
		{"ip-restriction", `"deny":["0.0.0.0/0"]`, `"allow":["10.0.0.0/8"]`, false},
		{"ip-restriction", `"allow":["10.0.0.0/8"]`, `"allow":["192.0.2.1"]`, false},
		{"ip-restriction", `"allow":["10.0.0.0/8"]`, address, true},
		{"ip-restriction", `"allow":["10.0.0.0/8"]`, `"allow":["0.0.0.0/0"]`, false},
		{"ip-restriction", `"allow":["10.0.0.0/8"]`, `"deny":["0.0.0.0/0"]`, false},
		{"ip-restriction", `"allow":["0.0.0.0/0"]`, address, false},
		{"geo-restriction", `"allow":["DE"]`, `"deny":["AQ"]`, true},
		{"geo-restriction", `"allow":["DE"]`, `"allow":["FR"]`, false},
		{"acl", `"allow":["staff"]`, `"deny":["banned"]`, true},
		{"acl", `"allow":["staff"]`, `"allow":["guests"]`, false},
		{"ai-prompt-guard", `"allow_patterns":["a"]`, `"deny_patterns":["b"]`, true},
		{"ai-mcp-proxy", `"default_acl":[{"allow":["staff"]}]`, tool, true},
		{"ai-mcp-proxy", `"default_acl":[{"allow":["staff"]}]`, `"tools":[{"name":"t","acl":{"allow":["bob"]}}]`, false},
		{"nginx-directives", `"server":[{"name":"allow","args":["10.0.0.1"]},{"name":"deny","args":["all"]}]`, nginxDeny, true},
		{"bot-detection", `"allow":["okhttp"]`, `"deny":["curl"]`, false},
		{"geo-restriction", `"deny":["AQ"]`, `"deny":["BV"]`, true},
		{"geo-restriction", `"deny":["AQ"]`, `"allow":["DE"]`, false},
		{"acl", `"deny":["banned"]`, `"allow":["staff"]`, false},
		{"acl", `"deny":["banned"]`, `"allow":["staff","banned"]`, true},
		{"acl", `"deny":["banned"],"include_consumer_groups":true`, `"deny":["banned"]`, false},
		{"acl", `"deny":["banned"]`, `"deny":["guests","banned"]`, false},
		{"request-transformer", secret, `"add":{"headers":["X-A:1"]}`, true},
		{"request-transformer", secret, `"add":{"headers":["X-Secret:1"]}`, true},
		{"request-transformer", `"remove":{"querystring":["a"]}`, `"remove":{"querystring":["A"]}`, true},
		{"request-transformer", secret, `"remove":{"headers":["x-secret"]}`, false},
		{"request-transformer", secret, `"replace":{"headers":["X-Secret:1"]}`, false},
		{"request-transformer", secret, `"rename":{"headers":["X-Secret:X-Old"]}`, false},
		{"request-transformer", `"add":{"headers":["X-A:1"]}`, secret, false},
		{"request-transformer-advanced", `"remove":{"body":["role"]}`, `"allow":{"body":["name"]}`, false},
		{"response-transformer", secret, `"add":{"headers":["X-A:1"]}`, true},
		{"response-transformer-advanced", secret, `"remove":{"headers":["X-Secret"],"if_status":["200"]}`, true},
		{"response-transformer-advanced", `"remove":{"headers":["X-Secret:a"],"if_status":["200"]}`, secret, false},
		{"ai-mcp-proxy", tool, `"tools":[{"name":"t"}]`, true},
		{"ai-mcp-proxy", tool, `"mode":"passthrough-listener"`, true},
		{"ai-mcp-proxy", tool, `"tools":[{"name":"t"}],"default_acl":[{"deny":["eve"]}]`, false},
		{"ai-mcp-proxy", tool, `"tools":[{"name":"u"}]`, false},
		{"nginx-directives", nginxDeny, `"location":[{"name":"add_header","args":["a","b"]}]`, true},
		{"nginx-directives", `"server":[{"name":"proxy_hide_header","args":["X-Secret"]}]`, nginxDeny, true},
		{"nginx-directives", nginxDeny, `"location":[{"name":"allow","args":["10.0.0.1"]},{"name":"deny","args":["all"]}]`, false},
		{"zipkin", `"propagation":{"clear":["b3"]}`, `"sample_ratio":1`, true},
	} {
		found := drafted(t, c, []string{
			fmt.Sprintf(`plugins broad {"name":%q,"config":{%s}}`, row.plugin, row.broad),
			pluginOn("r", fmt.Sprintf(`"name":%q,"config":{%s}`, row.plugin, row.narrow)),
		})
		if got := idsWith(found, "replaced_denial"); slices.Equal(got, []string{"on-r"}) != row.want {
			t.Errorf("%+v: got the problem for %v", row, got)
		}
	}
}

func TestTheLastWriteOfAReplacedDenialIsWarned(t *testing.T) {
	t.Parallel()
	const route, service, consumer = `,"route":{"id":"r"}`, `,"service":{"id":"s"}`, `,"consumer":{"id":"c"}`
	const open = `,"route":{"id":"open"}`
	for _, row := range []struct {
		broad, narrow string
		want          bool
	}{
		{"", route, true},
		{"", service, true},
		{"", `,"service":{"id":"without-routes"}`, true},
		{"", consumer, true},
		{"", `,"consumer_group":{"id":"g"}`, true},
		{service, route, true},
		{route, route + service, true},
		{route, consumer, true},

		{route, service, false},
		{route, "", false},
		{service, open, false},
		{route, open, false},
		{open, consumer, false},
		{route + service, consumer, false},
		{"", route + `,"ws_id":"team"`, false},
		{"", route + `,"enabled":false`, false},
		{"", route + `,"log_only":true`, false},
		{`,"log_only":true`, route, false},
		{"", route + `,"tags":["allow-replaced_denial"]`, false},
	} {
		configs := []string{
			`plugins broad {"name":"ip-restriction","config":{"deny":["192.0.2.1"]}` + row.broad + "}",
			`plugins narrow {"name":"ip-restriction","config":{"deny":["192.0.2.1","192.0.2.2"]}` + row.narrow + "}",
		}
		edits := []string{
			`plugins broad {"name":"ip-restriction","config":{"deny":["192.0.2.1","192.0.2.2","192.0.2.3"]}` + row.broad + "}",
			`plugins narrow {"name":"ip-restriction","config":{"deny":["192.0.2.2"]}` + row.narrow + "}",
		}
		for _, edit := range edits {
			c := newChecker(t)
			put(t, c, routeTo("r", "s", `"paths":["/r"]`), `routes open {"paths":["/o"]}`, `plugins login {"name":"key-auth"`+route+"}")
			if got := idsWith(put(t, c, configs...), "replaced_denial"); slices.Contains(got, "narrow") {
				t.Errorf("%+v: got the problem while the entry is repeated", row)
			}

			for _, found := range [][]*Problem{drafted(t, c, []string{edit}), put(t, c, edit), list(t, c).Problems} {
				got := slices.ContainsFunc(found, func(p *Problem) bool {
					return p.Check == string(replacedDenial) && p.Entity.ID == "narrow" && p.Related.ID == "broad"
				})
				if got != row.want {
					t.Errorf("%+v, after %s: got %v", row, edit, found)
				}
			}
		}
	}
}

func TestKeptListsAreDeclaredDenials(t *testing.T) {
	t.Parallel()
	for name, kept := range keptLists {
		var declared []string
		for _, d := range plugins.Bundled().Declared(name).Traits.Denials {
			declared = append(declared, d.Field)
		}
		if !slices.Contains(declared, kept.field) {
			t.Errorf("%s declares the denials %q, want %s among them", name, declared, kept.field)
		}
	}
}
