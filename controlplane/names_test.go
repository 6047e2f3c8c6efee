package controlplane

import (
	"strings"
	"testing"
)

func TestNamesThatCannotMatchLoadWithAWarning(t *testing.T) {
	t.Parallel()
	b := openTestPlane(t, t.TempDir()).browser()
	plugin := func(name, config string) string {
		return `"plugins":[{"name":"` + name + `","config":{` + config + `}}]`
	}
	mcp := func(config string) string {
		return `"consumer_groups":[{"name":"interns"}],` +
			plugin("ai-mcp-proxy", `"mode":"passthrough-listener","tools":[{"name":"t","description":"d","acl":{"allow":["interns"]}}]`+config)
	}
	withLogin := func(acl string) string {
		return `"plugins":[{"name":"key-auth"},{"name":"acl","config":{` + acl + `}}]`
	}
	cache := func(names string) string {
		return plugin("proxy-cache", `"strategy":"memory","vary_headers":[`+names+`]`)
	}
	acme := func(domain string) string {
		return plugin("acme", `"account_email":"a@b.test","tos_accepted":true,"domains":["`+domain+`"]`)
	}
	const cards = `"allow":{"json":["cards[*].number"]}`

	for _, c := range []struct{ wrong, check, want, right string }{
		{cache(`"X-Tenant, Accept"`), "odd_name", "Write each part as a list element", cache(`"X-Tenant","Accept"`)},
		{withLogin(`"deny":["banned,other"]`), "odd_name", "config.deny has", withLogin(`"deny":["banned","cn=a,ou=b"]`)},
		{
			plugin("response-transformer", `"remove":{"headers":["X-Internal-*"]}`), "odd_name", "* is no wildcard",
			plugin("response-transformer", `"remove":{"headers":["X-Internal-Id"]}`),
		},
		{
			plugin("response-transformer-advanced", cards), "odd_name", "set config.dots_in_keys to false",
			plugin("response-transformer-advanced", cards+`,"dots_in_keys":false`),
		},
		{
			plugin("request-transformer-advanced", `"add":{"body":["cards[*].number:1"]},"dots_in_keys":null`), "odd_name", "one top-level member",
			plugin("request-transformer-advanced", `"remove":{"body":["cards[*].number"]},"add":{"body":["a :s3cr3t,*"]}`),
		},
		{mcp(""), "wrong_reference", "set config.include_consumer_groups", mcp(`,"include_consumer_groups":true`)},
		{acme("www.example.com:443"), "odd_name", "no scheme, port or path", acme("*.example.com")},
		{
			plugin("firewall", `"exclusions":[{"argument":"{\"argument\":\"json.note\"}"}]`), "odd_name", "is JSON text",
			plugin("firewall", `"exclusions":[{"argument":"json.*.note","path":"/files/*"}]`),
		},
		{
			plugin("ai-prompt-guard", `"deny_patterns":["a","\bs3cr3t\b"]`), "risky_pattern", "a value in position 2, in which quoting",
			plugin("ai-prompt-guard", `"deny_patterns":["\\bs3cr3t\\b"]`),
		},
		{plugin("bot-detection", `"deny":["curl\n"]`), "risky_pattern", "ends with a line break", plugin("bot-detection", `"deny":["curl"]`)},
		{`"routes":[{"paths":["~/admin\n"]}]`, "risky_pattern", "ends with a line break", `"routes":[{"paths":["~/admin"]}]`},
		{`"routes":[{"paths":["/admin,/internal"]}]`, "literal_path", "counts as one value", `"routes":[{"paths":["/admin","/internal"]}]`},
		{
			`"consumers":[{"username":"c","keyauth_credentials":[{"key":"s3cr3t "}]}]`, "odd_name", "key has a value, whose white space",
			`"consumers":[{"username":"c","keyauth_credentials":[{"key":"s3cr3t"}]}]`,
		},
	} {
		b.expectWarning(b.asCopy(c.wrong), c.want)
		if got := checksIn(t, b.send(200, "GET /clustering/problems").Body.String()); got != c.check {
			t.Errorf("%s: got the checks %q, want %q", c.wrong, got, c.check)
		}

		header := b.send(201, `POST /config {"_format_version":"3.0",`+c.right+"}").Header()
		if got := header.Values("X-Sluice-Warning"); len(got) > 0 {
			t.Errorf("%s: got the warnings %q, want none", c.right, got)
		}
	}

	got := b.send(201, `POST /routes {"paths":["~/\bs(?=a)"]}`).Header().Values("X-Sluice-Warning")
	if len(got) != 2 || !strings.Contains(strings.Join(got, "\n"), "single quotes") {
		t.Errorf("got the warnings %q, want one of backtracking and one of quoting", got)
	}
}
