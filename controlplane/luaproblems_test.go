package controlplane

import (
	"fmt"
	"strings"
	"testing"
)

func TestLuaProblemsFollowTheSettings(t *testing.T) {
	t.Parallel()
	const gzip = "return require 'kong.tools.gzip'"

	for setting, cases := range map[string]map[string]string{
		"--untrusted_lua=sandbox": {
			gzip:                      "lua_module",
			"require 'a s3cr3t'":      "lua_module",
			"pcall(require, 'cjson')": "",
			"-- require 'ffi'":        "",
			"ngx.exec('s3cr3t')":      "lua_unsupported",
		},
		"--untrusted_lua_sandbox_requires=kong.tools.gzip": {gzip: "", "require 'cjson'": "lua_module"},
		"--untrusted_lua=on": {gzip: "", "require 'string'": "", "require 'ffi'": "lua_module", "require 'acme.absent'": "lua_module"},
	} {
		p := openTestPlane(t, t.TempDir(), setting)
		for code, want := range cases {
			for _, plugin := range []string{
				`{"name":"pre-function","config":{"access":[%q]}}`,
				`{"name":"exit-transformer","config":{"functions":[%q]}}`,
				`{"name":"response-transformer-advanced","config":{"transform":{"functions":[%q]}}}`,
				`{"name":"udp-log","config":{"host":"h","port":1,"custom_fields_by_lua":{"a":%q}}}`,
			} {
				plugin = fmt.Sprintf(plugin, code)
				body := p.call(`POST /config?dry_run=1 {"_format_version":"3.0","plugins":[`+plugin+"]}", false, 200)
				_, listed, _ := strings.Cut(body, `"problems"`)
				if got := checksIn(t, body); got != want || strings.Contains(listed, "s3cr3t") {
					t.Errorf("%s, %s: got %s, want the check %q and no secret", setting, plugin, listed, want)
				}
			}
		}
	}
}

func TestImportReportsTheProblemsOfItsDryRun(t *testing.T) {
	t.Parallel()
	p := openTestPlane(t, t.TempDir())
	for _, step := range [][2]string{
		{`"routes":[{"name":"r","paths":["/a/*"]}],"plugins":[{"name":"key-auth"},{"name":"acl","config":{"deny":["g"]}}]`, "literal_path"},
		{`"plugins":[{"name":"key-auth","enabled":false}]`, "no_authentication"},
		{`"routes":[{"name":"r","paths":["/a/*"],"tags":["changed"]}]`, "literal_path"},
	} {
		for _, query := range []string{"merge=1&dry_run=1", "merge=1"} {
			body := p.call("POST /config?"+query+` {"_format_version":"3.0",`+step[0]+"}", false, 200)
			if got := checksIn(t, body); got != step[1] {
				t.Errorf("%s %s: got %q, want %q", query, step[0], got, step[1])
			}
		}
	}
}
