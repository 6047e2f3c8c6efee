package nginx

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
)

// inheritedKeys are the keys that are defaults for the annotations of the same name.
var inheritedKeys = namesOf(`allowlist-source-range whitelist-source-range denylist-source-range ssl-redirect force-ssl-redirect
	proxy-body-size proxy-connect-timeout proxy-read-timeout proxy-send-timeout proxy-next-upstream proxy-next-upstream-tries
	proxy-buffering proxy-request-buffering proxy-buffer-size proxy-buffers-number proxy-busy-buffers-size client-body-buffer-size
	custom-http-errors disable-proxy-intercept-errors load-balance upstream-hash-by service-upstream proxy-http-version
	proxy-cookie-domain proxy-cookie-path proxy-redirect-from proxy-redirect-to`)

// These lists classify the keys that nothing has read.
var (
	// tuningKeys change neither who is served nor what a client or backend receives, once it is decoded.
	tuningKeys = namesOf(`*access-log* error-log-* log-format-* *syslog* debug-connections worker-* max-worker-* enable-multi-accept reuse-port
		enable-aio-write enable-serial-reloads *-hash-max-size *-hash-bucket-size lua-shared-dicts nginx-status-* keep-alive* upstream-keepalive-*
		client-header-* client-body-timeout http2-max-* grpc-buffer-size-kb proxy-max-temp-file-size proxy-protocol-header-timeout
		ssl-buffer-size ssl-session-* ssl-dh-param ssl-early-data enable-ocsp use-gzip gzip-* enable-brotli brotli-* disable-ipv6-dns`)
	// dependentKeys matter only together with a key that is obeyed or reported.
	dependentKeys = namesOf(`proxy-real-ip-cidr forwarded-for-header forwarded-for-proxy-protocol-header compute-full-forwarded-for
		otel-* otlp-* opentelemetry-* geoip2-* upstream-hash-by-subset-size limit-rate-after modsecurity-snippet enable-owasp-modsecurity-crs
		global-rate-limit-*`)
	behaviorKeys = namesOf(`allow-backend-server-header server-tokens annotations-risk-level annotation-value-word-blocklist
		global-allowed-response-headers strict-validate-path-type app-root bind-address* disable-ipv6 default-type enable-opentelemetry
		forwarded-host-header generate-request-id ignore-invalid-headers large-client-header-buffers limit-conn-status-code
		preserve-trailing-slash relative-redirects use-port-in-redirects proxy-next-upstream-timeout retry-non-idempotent
		proxy-ssl-location-only proxy-stream-* ssl-ciphers ssl-ecdh-curve ssl-protocols ssl-reject-handshake upstream-hash-by-subset
		use-http2 use-proxy-protocol`)
	// misplacedKeys look protective, but are a flag and an annotation.
	misplacedKeys = namesOf(`ssl-passthrough enable-global-auth`)
)

// neutralValues holds the keys that ask for nothing with a value: ingress-nginx's default, or one that lifts a
// restriction which Sluice does not have.
var neutralValues = map[string]names{
	"false": namesOf(`allow-backend-server-header server-tokens disable-* enable-access-log-* enable-auth-access-log enable-brotli
		enable-modsecurity enable-owasp-* enable-ocsp enable-open* enable-serial-reloads enable-syslog log-format-escape-*
		compute-full-forwarded-for preserve-trailing-slash relative-redirects use-port-in-redirects retry-non-idempotent
		proxy-ssl-location-only ssl-early-data ssl-reject-handshake ssl-session-tickets upstream-hash-by-subset use-geoip* use-gzip
		use-proxy-protocol strict-validate-path-type`),
	"true": namesOf(`enable-aio-write enable-multi-accept reuse-port generate-request-id ignore-invalid-headers proxy-stream-next-upstream
		ssl-session-cache strict-validate-path-type use-http2`),
	"off":                 {"proxy-cookie-*", "proxy-redirect-*"},
	"0":                   {"limit-rate*", "proxy-next-upstream-timeout"},
	"1":                   {"proxy-stream-responses"},
	"3":                   {"proxy-stream-next-upstream-tries"},
	"503":                 {"limit-conn-status-code"},
	"600s":                {"proxy-stream-*timeout"},
	"60":                  {"client-header-timeout", "client-body-timeout"},
	defaultHeaderBuffers:  {"large-client-header-buffers"},
	"error timeout":       {"proxy-next-upstream"},
	"rd":                  {"global-auth-signin-redirect-param"},
	"200 202 401 5m":      {"global-auth-cache-duration"},
	"auto":                {"ssl-ecdh-curve"},
	"high":                {"annotations-risk-level"},
	"critical":            {"annotations-risk-level"},
	"text/html":           {"default-type"},
	"tlsv1.2 tlsv1.3":     {"ssl-protocols"},
	"tlsv1.3 tlsv1.2":     {"ssl-protocols"},
	"x-forwarded-host":    {"forwarded-host-header"},
	"$binary_remote_addr": {"limit-conn-zone-variable"},
}

// replacements names what to use instead of the keys that configure a whole node.
var replacements = map[string]string{
	"use-proxy-protocol":  "the flag proxy_protocol in proxy_listen, real_ip_header = proxy_protocol and nginx_proxy_set_real_ip_from",
	"use-http2":           "the flag http2 in proxy_listen",
	"use-gzip":            "nginx_proxy_gzip",
	"enable-brotli":       "compression = on and compression_encodings = br,gzip",
	"brotli-level":        "compression_encodings, which has a fixed level for Brotli",
	"brotli-min-length":   "nginx_proxy_gzip_min_length, which applies to all compression_encodings",
	"brotli-types":        "nginx_proxy_gzip_types, which applies to all compression_encodings",
	"ssl-protocols":       "ssl_protocols",
	"ssl-ciphers":         "ssl_ciphers",
	"log-format-upstream": "nginx_http_log_format and proxy_access_log",
	"error-log-level":     "log_level",

	"large-client-header-buffers": headerBuffersSetting,
}

var (
	passiveEngine = regexp.MustCompile(`(?im)^\s*SecRuleEngine\s+(DetectionOnly|Off)\s*$`)
	activeEngine  = regexp.MustCompile(`(?i)RuleEngine\W+On|\bInclude\b`)
)

// reportKey reports a key that is not obeyed.
func (r *reader) reportKey(key, value string) {
	advice := func(fallback string) string {
		if replacements[key] == "" {
			return fallback
		}
		return "on the data planes, set " + replacements[key]
	}

	largeBuffers := cmp.Or(annotation(r.ing, "large-client-header-buffers"), defaultHeaderBuffers)
	switch rules := annotation(r.ing, "modsecurity-snippet"); {
	case !slices.Contains(knownKeys, strings.ToLower(key)) && !looksProtective(key, value):
		r.ignoreInert(key, "which has no such key")
	case key == "client-header-buffer-size" && firstBufferSetting(value, largeBuffers) != "":
		r.ignore(key, "on the data planes, set "+firstBufferSetting(value, largeBuffers))
	case key == "client-header-timeout", key == "client-body-timeout":
		r.ignore(key, "on the data planes, set nginx_http_"+strings.ReplaceAll(key, "-", "_"))
	case tuningKeys.has(key):
		r.report(lostTuning, key, advice("it only tunes nginx"))
	case dependentKeys.has(key):
		r.report(lostTuning, key, "it has no effect on its own")
	case key == "plugins":
		r.ignore(key, "its Lua plugins do not run, even if they turn requests away")
	case key == "use-geoip2":
		r.ignore(key, "for the country codes, set geoip_database on both planes")
	case behaviorKeys.has(key):
		r.ignore(key, advice("it is not supported"))
	case key == "limit-conn-zone-variable":
		r.report(lostLimit, key, "rate limits count by the client's address")
	case key == "limit-rate":
		r.report(lostLimit, key, "this rate limit is not enforced")
	case key == "enable-modsecurity" && passiveEngine.MatchString(rules) && !activeEngine.MatchString(rules):
		r.ignore(key, "ModSecurity blocked nothing, and now logs nothing"+r.settingHint(key))
	case looksProtective(key, value):
		r.refuse(key, "restricts access, but is not supported%s", r.settingHint(key))
	default:
		r.ignore(key, "it is not supported")
	}
}

// looksProtective reports whether a key, even a misspelled one, was written to restrict access.
func looksProtective(key, value string) bool {
	if strings.HasSuffix(key, "-snippet") && snippetMayRestrict(value) {
		return true
	}
	return strings.HasPrefix(key, "block-") || (restrictsAccess(key, value) && !misplacedKeys.has(key))
}
