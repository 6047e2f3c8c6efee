package main

import (
	"fmt"
	"strconv"
	"strings"
)

// proxyKind identifies the proxy under test.
type proxyKind string

const (
	nginx   proxyKind = "nginx"
	haproxy proxyKind = "HAProxy"
	sluice  proxyKind = "Sluice"
)

// testCase describes one row of the results table.
type testCase struct {
	// id identifies a row of the main table.
	// base is the id of the row that it is compared with; empty means plain nginx.
	id, base string
	name     string
	proxy    proxyKind
	tls      bool
	// config is Sluice's declarative configuration. It is empty for other proxies.
	config string
	// path, headers and body describe the request. script is a wrk script that generates requests
	// instead.
	path    string
	headers []string
	body    string
	script  string
	// last is the index of the last route and API key in the configuration of a scripted case.
	last int
	// target and userTarget are the highest acceptable ratios of total and user-mode CPU time to those
	// of the baseline row. Zero means no goal.
	target, userTarget float64

	// The remaining fields apply only to the main table, where path is appended to the route's prefix.

	address          string // overrides the proxy's default listener
	routes, keys     int    // numbers of routes and API keys that the requests cycle through
	connections      int    // 0 means the -connections flag
	hmac             bool   // HS256 tokens instead of RS256
	http2, reconnect bool
	// settings holds flags for both the control plane and the data plane.
	// nodeSettings holds flags for the data plane only.
	settings, nodeSettings []string
	// suspend pauses the data plane between rounds, so that its background work does not affect other
	// rows.
	suspend bool

	// These fields verify that the proxy does the work.
	// authenticates means that it must reject a request without a token.
	// wantHeader and wantBody must appear in each response.
	// log names a file that must get one line per request.
	authenticates             bool
	wantHeader, wantBody, log string
}

// keyAuthAndRateLimitPlugins configures the two plugins used in Kong's own benchmark.
const keyAuthAndRateLimitPlugins = `"plugins":[
  {"name":"key-auth"},
  {"name":"rate-limiting","config":{"policy":"local","hour":1000000000,"limit_by":"consumer"}}
],`

const cachePlugin = `"plugins":[{"name":"proxy-cache","config":{"strategy":"memory","content_type":["text/plain"],"cache_ttl":3600}}],`

// declarativeConfig returns a declarative configuration with the routes /r0, /r1, ... and consumers with the API
// keys key-0, key-1, ...
func (s *stack) declarativeConfig(plugins string, routes, consumers int) string {
	var b strings.Builder
	fmt.Fprintf(&b, `{"_format_version":"3.0",%s"services":[{"name":"upstream","url":"http://%s","routes":[`, plugins, s.upstream)
	for i := range routes {
		if i > 0 {
			b.WriteString(",")
		}
		n := strconv.Itoa(i)
		b.WriteString(`{"name":"r` + n + `","paths":["/r` + n + `"],"strip_path":true}`)
	}
	b.WriteString(`]}],"consumers":[`)
	for i := range consumers {
		if i > 0 {
			b.WriteString(",")
		}
		n := strconv.Itoa(i)
		b.WriteString(`{"username":"c` + n + `","keyauth_credentials":[{"key":"key-` + n + `"}]}`)
	}
	b.WriteString(`]}`)
	return b.String()
}
