package main

import (
	"fmt"
	"net"
	"path/filepath"
	"slices"
	"strings"
)

// Plugin configurations used by the rows, as declarative JSON.
const (
	jwtPlugin    = `{"name":"jwt","config":{"claims_to_verify":["exp","nbf"]}}`
	localLimit   = `{"name":"rate-limiting","config":{"policy":"local","hour":1000000000}}`
	slidingLimit = `{"name":"rate-limiting-advanced","config":{"strategy":"local","limit":[1000000000],"window_size":[3600]}}`
	jsonFunction = `{"name":"pre-function","config":{"access":["local cjson = require 'cjson' return function() ` +
		`kong.service.request.set_header('X-Tenant', cjson.decode(kong.request.get_header('X-Context')).tenant) end"]}}`
	fileLog         = `{"name":"file-log","config":{"path":"` + logFile + `"}}`
	productionStack = jwtPlugin + `,` + localLimit + `,
  {"name":"cors","config":{"origins":["https://app.example.com"],"credentials":true}},
  {"name":"correlation-id","config":{"header_name":"X-Correlation-Id","generator":"uuid","echo_downstream":true}},
  {"name":"request-transformer","config":{"add":{"headers":["X-Gateway:sluice"]},"remove":{"headers":["Cookie"]}}},
  {"name":"prometheus","config":{"per_consumer":true,"status_code_metrics":true,"latency_metrics":true,
    "bandwidth_metrics":true,"upstream_health_metrics":true,"ai_metrics":true}},` + fileLog
)

// rateLimitHeader is a response header that the rate limiting plugins set.
const rateLimitHeader = "RateLimit-Remaining"

// The files of the custom Lua plugin.
const (
	luaHandler = `
local Handler = { PRIORITY = 1000, VERSION = "1.0.0" }
function Handler:access(conf) kong.service.request.set_header("X-Bench", conf.value) end
function Handler:header_filter(conf) kong.response.set_header("X-Bench", conf.value) end
return Handler
`
	luaSchema = `return { name = "set-header", fields = {
  { config = { type = "record", fields = { { value = { type = "string", default = "on" } } } } },
} }
`
)

// cases returns the rows of the main table.
func (s *stack) cases() []testCase {
	rows := slices.Concat(s.pluginRows(), s.smallRows(), s.guideRows(), s.trafficRows(), s.listRows(), s.forwardAuthRows(), s.validationRows(),
		s.mcpRows(), s.toolListRows(), s.aiRows(), s.luaRows())
	for i := range rows {
		if c := &rows[i]; c.proxy == "" {
			c.proxy = sluice
		}
	}
	return rows
}

// pluginRows returns the rows whose baseline is plain nginx proxying the same requests.
func (s *stack) pluginRows() []testCase {
	host, port, _ := net.SplitHostPort(s.redis)
	redisLimit := func(by string) string {
		return s.withPlugins(`{"name":"rate-limiting","config":{"policy":"redis","hour":1000000000,"fault_tolerant":false,` +
			by + `,"redis":{"host":"` + host + `","port":` + port + `}}}`)
	}

	return []testCase{
		{id: "nginx", name: "plain proxy", proxy: nginx},
		{id: "haproxy", name: "plain proxy", proxy: haproxy},
		{id: "caddy", name: "plain proxy", proxy: caddy},
		{id: "bare", name: "no plugins", config: s.declarativeConfig("", 1, 1), userTarget: 1.15},
		{
			id:         "nginx-stack",
			name:       "JSON access log, limit_req and the stack's headers",
			proxy:      nginx,
			config:     nginxStack,
			wantHeader: rateLimitHeader,
			logs:       true,
		},
		{
			id: "stack", peers: []string{"nginx-stack"}, name: "the production stack", config: s.withPlugins(productionStack),
			authenticates: true, wantHeader: rateLimitHeader, logs: true, userTarget: 2.2,
		},
		{id: "file-log", name: "file-log", config: s.withPlugins(fileLog), logs: true, userTarget: 1.6},
		{id: "jwt-hs256", name: "jwt HS256, tokens reused", config: s.withPlugins(jwtPlugin), hmac: true, authenticates: true, target: 1.25},
		{id: "jwt-rs256", name: "jwt RS256, tokens reused", config: s.withPlugins(jwtPlugin), authenticates: true, target: 1.25},
		{id: "oidc", name: "openid-connect, bearer tokens reused", config: s.withPlugins(s.oidcPlugin()), authenticates: true, target: 1.3},
		{
			id:         "key-auth",
			name:       "key-auth and rate-limiting",
			config:     s.declarativeConfig(keyAuthAndRateLimitPlugins, 1, 1),
			keys:       1,
			wantHeader: rateLimitHeader,
			target:     1.4,
		},
		{
			id: "key-auth-100", name: "key-auth and rate-limiting, 100 routes and consumers", config: s.declarativeConfig(keyAuthAndRateLimitPlugins, 100, 100),
			routes: 100, keys: 100, wantHeader: rateLimitHeader, target: 1.44,
		},
		{id: "advanced", name: "rate-limiting-advanced, local", config: s.withPlugins(slidingLimit), wantHeader: rateLimitHeader, target: 1.25},
		{id: "redis", name: "rate-limiting in Redis, exact, one key", config: redisLimit(`"limit_by":"ip"`), wantHeader: rateLimitHeader, target: 1.5},
		{
			id: "redis-keys", name: "rate-limiting in Redis, exact, 1,000 keys", config: redisLimit(`"limit_by":"header","header_name":"apikey"`),
			keys: tokenCount, wantHeader: rateLimitHeader, target: 1.5,
		},
		{
			id: "pre-function", name: "pre-function that decodes a JSON header", config: s.withPlugins(jsonFunction),
			headers:  []string{`X-Context: {"tenant":"acme","plan":"gold","seats":25}`},
			settings: []string{"--untrusted_lua_sandbox_requires", "cjson"}, userTarget: 2.2,
		},
		{
			id: "lua-plugin", name: "custom Lua plugin that sets headers", config: s.withPlugins(`{"name":"set-header"}`), wantHeader: "X-Bench",
			settings: []string{"--plugins", "bundled,set-header", "--lua_package_path", filepath.Join(s.dir, "?.lua")}, target: 1.35,
		},
		{
			id: "lua-uploaded", name: "the same plugin in custom_plugins", wantHeader: "X-Bench", target: 1.35,
			config: (&pluginCase{
				config:   `{"name":"set-header"}`,
				entities: fmt.Sprintf(`"custom_plugins":[{"name":"set-header","schema":%q,"handler":%q}]`, luaSchema, luaHandler),
			}).declarativeConfig(s),
		},
		{
			id: "otel", name: "opentelemetry, all spans, 100% sampling",
			config:       s.withPlugins(`{"name":"opentelemetry","config":{"traces_endpoint":"http://` + s.upstream + `/v1/traces"}}`),
			nodeSettings: []string{"--tracing_instrumentations", "all", "--tracing_sampling_rate", "1"},
		},
		{
			id: "cache", name: "proxy-cache hit, anonymous", config: s.declarativeConfig(cachePlugin, 1, 1), wantHeader: "Age",
			shape: hostOnly, headers: slices.DeleteFunc(slices.Clone(browserHeaders), isCookie), target: 0.6,
		},
		{id: "cache-users", name: "proxy-cache hit, an entry for each token", config: s.declarativeConfig(cachePlugin, 1, 1), wantHeader: "Age"},
	}
}

// smallRows returns the rows whose requests have only the headers needed, like calls between services.
// Large headers hide a proxy's fixed cost per request.
func (s *stack) smallRows() []testCase {
	return []testCase{
		{id: "nginx-small", name: "plain proxy, only Host", proxy: nginx, shape: hostOnly},
		{id: "caddy-small", base: "nginx-small", name: "plain proxy, only Host", proxy: caddy, shape: hostOnly},
		{
			id: "bare-small", base: "nginx-small", name: "no plugins, only Host", config: s.declarativeConfig("", 1, 1),
			shape: hostOnly, target: 1.05, userTarget: 1.15,
		},
		{id: "nginx-token", name: "plain proxy, only Host and a token", proxy: nginx, shape: hostAndToken},
		{
			id: "nginx-stack-small", base: "nginx-token", name: "JSON access log, limit_req and the stack's headers, only Host and a token",
			proxy: nginx, config: nginxStack, shape: hostAndToken, wantHeader: rateLimitHeader, logs: true,
		},
		{
			id:            "stack-small",
			base:          "nginx-token",
			peers:         []string{"nginx-stack-small"},
			name:          "the production stack, only Host and a token",
			config:        s.withPlugins(productionStack),
			shape:         hostAndToken,
			authenticates: true,
			wantHeader:    rateLimitHeader,
			logs:          true,
			target:        1.6,
			userTarget:    2.2,
		},
	}
}

// guideRows returns what Kong's getting-started guide builds, as it is deployed for many customers.
func (s *stack) guideRows() []testCase {
	const keys = 100_000
	config := func(policy string, keys int) string {
		entities := `"plugins":[{"name":"key-auth"},{"name":"rate-limiting","config":{"policy":"` + policy + `","month":1000000}}],
  "upstreams":[{"name":"backend","targets":[{"target":"` + s.upstream + `"},{"target":"` + s.secondTarget + `"}]}],`
		return strings.Replace(s.declarativeConfig(entities, 1, keys), "http://"+s.upstream, "http://backend", 1)
	}

	return []testCase{
		{
			id: "nginx-guide", name: "two targets, only Host and a key", proxy: nginx, config: nginxUpstream(s.upstream, s.secondTarget),
			shape: hostOnly, keys: keys, sustained: true,
		},
		{
			id: "guide", base: "nginx-guide", name: "key-auth, a cluster quota, two targets, 100,000 keys in use", config: config("cluster", keys),
			shape: hostOnly, keys: keys, sustained: true, authenticates: true, wantHeader: rateLimitHeader, target: 2.2,
		},
		{
			id: "guide-local", base: "nginx-guide", peers: []string{"guide"}, name: "the same with a local quota", config: config("local", keys),
			shape: hostOnly, keys: keys, sustained: true, authenticates: true, wantHeader: rateLimitHeader, tailOnly: true,
		},
		{
			id: "guide-far", base: "nginx-small", name: "a cluster quota, 1,000 keys, the control plane 100 ms away", config: config("cluster", 1000),
			shape: hostOnly, keys: 1000, authenticates: true, wantHeader: rateLimitHeader, distant: true, tailOnly: true,
		},
	}
}

func isCookie(line string) bool { return strings.HasPrefix(line, "Cookie:") }

// besideAGuard returns a configuration with open routes, and one with key-auth to the same backend.
func (s *stack) besideAGuard(routes int) string {
	const guarded = `"routes":[{"service":"upstream","paths":["/admin"],"strip_path":false,"plugins":[{"name":"key-auth"}]}],`
	return s.declarativeConfig(guarded, routes, 1)
}

// trafficRows returns the rows that have their own baselines.
func (s *stack) trafficRows() []testCase {
	bare := s.declarativeConfig("", 1, 1)
	manyRoutes := s.declarativeConfig("", 100_000, 1)
	return []testCase{
		{id: "routes", base: "bare", name: "100,000 routes, all in use", config: manyRoutes, routes: 100_000, target: 1.08},
		{id: "routes-1k", base: "bare", name: "100,000 routes, 1,000 in use", config: manyRoutes, routes: 1000, routeGap: 100, target: 1.05},
		{id: "routes-10k", base: "bare", name: "10,000 routes, all in use", config: s.declarativeConfig("", 10_000, 1), routes: 10_000},
		{id: "guarded", base: "routes-10k", name: "the same beside a guarded route", config: s.besideAGuard(10_000), routes: 10_000, target: 1.02},
		{id: "haproxy-jwt", name: "jwt_verify RS256", proxy: haproxy, config: s.haproxyJWTRules(), authenticates: true},
		{
			// Signing a new token for each request would take minutes. Instead, the cache is so small
			// that each token is evicted before it is used again. Each request therefore pays for a
			// signature check, an insert and an eviction.
			id: "jwt-new", base: "haproxy-jwt", name: "jwt RS256, tokens not in the cache", config: s.withPlugins(jwtPlugin),
			authenticates: true, nodeSettings: []string{"--mem_cache_size", "512k"},
		},
		{id: "nginx-log", name: "default access log", proxy: nginx, config: "access_log " + logFile + ";", logs: true},
		{id: "log", base: "nginx-log", name: "default access log", config: bare, logs: true, nodeSettings: []string{"--proxy_access_log", logFile}},
		{id: "nginx-10k", name: "10 KB of JSON, unchanged", proxy: nginx, path: documentPath},
		{
			id: "transform", base: "nginx-10k", name: "response-transformer on 10 KB of JSON", path: documentPath, wantBody: `"gateway":"sluice"`,
			config: s.withPlugins(`{"name":"response-transformer","config":{"remove":{"json":["internal"]},"add":{"json":["gateway:sluice"]}}}`),
			target: 1.8,
		},
		{id: "nginx-tls", name: "HTTPS", proxy: nginx, tls: true},
		{id: "tls", base: "nginx-tls", name: "HTTPS", tls: true, config: bare, target: 1.25},
		{
			id:         "tls-key-auth",
			base:       "nginx-tls",
			name:       "HTTPS, key-auth and rate-limiting",
			tls:        true,
			config:     s.declarativeConfig(keyAuthAndRateLimitPlugins, 1, 1),
			keys:       1,
			wantHeader: rateLimitHeader,
			target:     1.5,
		},
		{id: "nginx-h2", name: "HTTP/2 clients", proxy: nginx, tls: true, http2: true},
		{id: "h2", base: "nginx-h2", name: "HTTP/2 clients", tls: true, http2: true, config: bare, target: 1.15},
		{id: "nginx-handshake", name: "a new TLS connection per request", proxy: nginx, tls: true, reconnect: true, rateDivisor: 5},
		{id: "handshake", base: "nginx-handshake", name: "a new TLS connection per request", tls: true, reconnect: true, rateDivisor: 5, config: bare},
		{id: "nginx-conns", name: "5,000 connections", proxy: nginx, connections: 5000},
		{id: "conns", base: "nginx-conns", name: "5,000 connections", connections: 5000, config: bare, target: 1.15},
	}
}

// mcpRows compares a tool call that passes an ACL with the same POST on a plain route. The cost includes
// key-auth, because the ACL allows only one consumer. The requests lack a browser's headers, whose Origin the plugin would refuse.
func (s *stack) mcpRows() []testCase {
	const (
		plugins = `"plugins":[{"name":"key-auth"},
  {"name":"ai-mcp-proxy","config":{"mode":"passthrough-listener","default_acl":[{"allow":["c0"]}]}}],`
		call = `{"jsonrpc":"2.0","id":1,"method":"tools/call","params":{"name":"search","arguments":{"query":"water bottle","limit":10},` +
			`"_meta":{"io.modelcontextprotocol/protocolVersion":"2026-07-28","io.modelcontextprotocol/clientCapabilities":{},` +
			`"io.modelcontextprotocol/clientInfo":{"name":"bench","version":"1.0.0"}}}}`
	)
	headers := []string{"Content-Type: application/json", "MCP-Protocol-Version: 2026-07-28", "Mcp-Method: tools/call", "Mcp-Name: search"}
	return []testCase{
		{id: "post", name: "an MCP tool call, no plugins", config: s.declarativeConfig("", 1, 1), shape: hostOnly, keys: 1, headers: headers, body: call},
		{
			id: "mcp", base: "post", name: "key-auth and ai-mcp-proxy, passthrough with an ACL", config: s.declarativeConfig(plugins, 1, 1),
			shape: hostOnly, keys: 1, headers: headers, body: call, target: 1.5,
		},
	}
}

func (s *stack) oidcPlugin() string {
	return `{"name":"openid-connect","config":{"issuer":"` + s.issuer() + `","auth_methods":["bearer"],"audience_required":["orders"]}}`
}

// withPlugins returns a configuration with one route, the given global plugins and the consumer that
// owns the tokens.
func (s *stack) withPlugins(plugins string) string {
	c := pluginCase{config: plugins, consumer: fmt.Sprintf(
		`"jwt_secrets":[{"key":%q,"algorithm":"RS256","rsa_public_key":%q,"secret":"unused"},{"key":%q,"algorithm":"HS256","secret":%q}]`,
		s.issuer(), s.tokens.publicKey, hmacIssuer, hmacSecret)}
	return c.declarativeConfig(s)
}

// selectCases returns the rows in a comma-separated list of ids or patterns such as ai-*, with their baselines. An empty
// list selects all of the main table.
func selectCases(cases []testCase, list string) ([]testCase, error) {
	if list == "" {
		return slices.DeleteFunc(slices.Clone(cases), func(c testCase) bool { return c.tailOnly }), nil
	}

	var ids []string
	for _, c := range cases {
		ids = append(ids, c.id)
	}

	wanted := map[string]bool{"nginx": true}
	for pattern := range strings.SplitSeq(list, ",") {
		named := slices.DeleteFunc(slices.Clone(cases), func(c testCase) bool { return !c.isNamedBy(pattern) })
		if len(named) == 0 {
			return nil, fmt.Errorf("unknown case %q, expected one of %s", pattern, strings.Join(ids, ", "))
		}
		for _, c := range named {
			for _, id := range append([]string{c.id, c.base}, c.peers...) {
				wanted[id] = true
			}
		}
	}
	return slices.DeleteFunc(slices.Clone(cases), func(c testCase) bool { return !wanted[c.id] }), nil
}

// otherBuild is the suffix of the rows that run the binaries of the -against flag.
const otherBuild = "@other"

// withOtherBuild precedes each of Sluice's rows with a copy that runs the binaries in bin, and compares the
// two. It changes nothing if bin is empty.
func withOtherBuild(cases []testCase, bin string) (all []testCase) {
	for _, c := range cases {
		if c.proxy == sluice && bin != "" {
			other := c
			other.id = c.id + otherBuild
			other.bin = bin
			if slices.ContainsFunc(cases, func(base testCase) bool { return base.id == c.base && base.proxy == sluice }) {
				other.base += otherBuild
			}
			c.peers = append(slices.Clone(c.peers), other.id)
			all = append(all, other)
		}
		all = append(all, c)
	}
	return all
}
