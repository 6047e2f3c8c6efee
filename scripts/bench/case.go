package main

import (
	"fmt"
	"strconv"
	"strings"
)

// proxyKind is who is measured.
type proxyKind string

const (
	nginx   proxyKind = "nginx"
	haproxy proxyKind = "HAProxy"
	sluice  proxyKind = "Sluice"
)

// testCase is one line of the table.
type testCase struct {
	// id selects a row of the main table. base is the id of the row that it is compared with,
	// if that is not plain nginx.
	id, base string
	name     string
	proxy    proxyKind
	tls      bool
	// config is what Sluice is to have, "" for the others.
	config string
	// path, headers and body of the request; script makes many of them instead.
	path    string
	headers []string
	body    string
	script  string
	// last is the number of the last route and key of a script's config.
	last int
	// target is the goal for the ratio of CPU time to the baseline.
	target float64

	// The remaining fields are for the main table, where path follows the route's prefix.

	address          string // of a listener other than the proxy's usual one
	routes, keys     int    // numbers of routes and API keys in rotation
	connections      int    // 0 means the -connections flag
	hmac             bool   // HS256 tokens instead of RS256
	http2, reconnect bool
	// settings are flags for both planes, nodeSettings for the data plane alone.
	settings, nodeSettings []string
	// suspend stops the data plane between rounds, so that its background work disturbs no other row.
	suspend bool

	// Evidence that the proxy does the work: it refuses a request without a token, responds with
	// a header or a text, and logs every request to a file.
	authenticates             bool
	wantHeader, wantBody, log string
}

// keyAndLimit are the two plugins of Kong's own benchmark.
const keyAndLimit = `"plugins":[
  {"name":"key-auth"},
  {"name":"rate-limiting","config":{"policy":"local","hour":1000000000,"limit_by":"consumer"}}
],`

const cache = `"plugins":[{"name":"proxy-cache","config":{"strategy":"memory","content_type":["text/plain"],"cache_ttl":3600}}],`

// config is a declarative configuration with routes /r0.. and consumers with keys
// key-0.. .
func (s *stack) config(plugins string, routes, consumers int) string {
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
