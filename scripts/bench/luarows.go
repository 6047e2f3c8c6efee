package main

import (
	_ "embed"
	"fmt"
	"hash/adler32"
	"slices"
	"strings"
)

// Each script returns an access handler. It uses only the ngx API, so both proxies run the same text.
var (
	//go:embed lua/claims.lua
	claimsScript string
	//go:embed lua/mask.lua
	maskScript string
	//go:embed lua/rules.lua
	rulesScript string
	//go:embed lua/bytes.lua
	bytesScript string
)

// nginxLuaModules loads Debian's build of ngx_lua, which runs LuaJIT.
const nginxLuaModules = `
load_module /usr/lib/nginx/modules/ndk_http_module.so;
load_module /usr/lib/nginx/modules/ngx_http_lua_module.so;
`

// luaRows returns the rows that compare Lua code in Sluice with the same code in nginx.
func (s *stack) luaRows() []testCase {
	const suspicious = `["1 UNION select 2","<script>","../x","; cat x","4111 1111 1111 1111","api_key=x"]`
	body := customersJSON("maria.garcia@example.com", "+1-202-555-")
	return slices.Concat(
		s.luaPair(claimsScript, testCase{
			id:     "lua-claims",
			name:   "Lua that copies three JWT claims to headers",
			probes: []probe{{wantHeaders: "user-0 orders openid orders:read"}},
		}),
		s.luaPair(maskScript, testCase{
			id:          "lua-mask",
			name:        "Lua that masks fields in 7 KB of JSON",
			body:        body,
			rateDivisor: 5,
			target:      3,
			probes:      []probe{{body: body, wantBody: customersJSON("***", "***")}},
		}),
		s.luaPair(rulesScript, testCase{
			id:     "lua-rules",
			name:   "Lua with six ngx.re rules on 7 KB",
			body:   body,
			target: 4,
			probes: []probe{{body: body, wantHeaders: "none"}, {body: suspicious, wantHeaders: "sql,script,path,shell,card,secret"}},
		}),
		s.luaPair(bytesScript, testCase{
			id:          "lua-bytes",
			name:        "Lua that loops over each byte of 7 KB",
			body:        body,
			rateDivisor: 20,
			probes:      []probe{{body: body, wantHeaders: fmt.Sprint(adler32.Checksum([]byte(body)))}},
		}),
	)
}

// luaPair returns a baseline that runs script in nginx, and c, which runs it as a pre-function.
func (s *stack) luaPair(script string, c testCase) []testCase {
	if c.body != "" {
		c.headers = []string{"Content-Type: application/json"}
	}
	base := c
	base.id = "nginx-" + c.id
	base.proxy = nginx
	base.target = 0
	base.config = `
  init_by_lua_block { package.loaded.handler = (function() ` + script + ` end)() }
  access_by_lua_block { require("handler")() }
`
	c.base = base.id
	c.config = s.withPlugins(fmt.Sprintf(`{"name":"pre-function","config":{"access":[%q]}}`, script))
	c.settings = []string{"--untrusted_lua_sandbox_requires", "cjson"}
	return []testCase{base, c}
}

// customersJSON returns a document of about 7 KB.
func customersJSON(email, phonePrefix string) string {
	customers := make([]string, 32)
	for i := range customers {
		customers[i] = fmt.Sprintf(`{"id":%d,"name":"Maria Garcia","email":%q,"phone":"%s%04d","active":true,"balance":%d.95,`+
			`"tags":["retail","newsletter"],"address":{"street":"%d Station Road","city":"Springfield"}}`,
			48200+i, email, phonePrefix, 100+i, 37*i, 1+i)
	}
	return `{"customers":[` + strings.Join(customers, ",") + `]}`
}
