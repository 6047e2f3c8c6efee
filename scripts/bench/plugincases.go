package main

import (
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"encoding/base64"
	"fmt"
	"net"
	"net/http"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/plugins/plugintest"
)

// pluginCase is a plugin configuration under which every request succeeds.
type pluginCase struct {
	name, config string
	// consumer holds the JSON fields of the consumer that the request authenticates as.
	// extraConsumers holds additional consumers, as JSON.
	// entities holds additional top-level JSON fields of the configuration.
	consumer, extraConsumers, entities string
	headers                            []string
	body                               string
	// loginHeaders are the headers of an initial request whose cookies are sent with all later
	// requests.
	loginHeaders []string
}

// IDs of entities that other entities reference.
const (
	anonymousID = "11111111-1111-4111-8111-111111111111"
	clientID    = "22222222-2222-4222-8222-222222222222"
)

// pluginCases returns the cases that the plugins' manifests declare, and the computed ones.
func (s *stack) pluginCases() ([]pluginCase, error) {
	manifests, err := plugintest.Load()
	if err != nil {
		return nil, err
	}
	cases := s.computedPluginCases()
	for name, m := range manifests {
		if b := m.Benchmark; b != nil && b.Skip == "" {
			config := strings.ReplaceAll(cmp.Or(string(b.Config), "{}"), "$UPSTREAM", s.upstream)
			cases = append(cases, pluginCase{name: name, config: fmt.Sprintf(`{"name":%q,"config":%s}`, name, config), headers: b.Headers, body: b.Body})
		}
	}
	slices.SortFunc(cases, func(a, b pluginCase) int { return strings.Compare(a.name, b.name) })
	return cases, nil
}

// computedPluginCases returns the cases that need credentials, signatures or servers. Logging plugins send
// asynchronously to a local sink that discards the data. syslog is omitted if the machine has no syslog socket.
func (s *stack) computedPluginCases() []pluginCase {
	sink := s.backend // HTTP sink
	host, port, _ := net.SplitHostPort(s.logSink)
	_, ldapPort, _ := net.SplitHostPort(s.ldap)
	const spec = `{"openapi":"3.0.3","info":{"title":"t","version":"1"},"paths":{"/r0":{"get":{"responses":{"200":{"description":"ok"}}}}}}`

	cases := []pluginCase{
		{
			name:     "acl",
			config:   `{"name":"key-auth"},{"name":"acl","config":{"allow":["g"]}}`,
			consumer: `"keyauth_credentials":[{"key":"k"}],"acls":[{"group":"g"}]`,
			headers:  []string{"apikey: k"},
		},
		{
			name:     "basic-auth",
			config:   `{"name":"basic-auth"}`,
			consumer: `"basicauth_credentials":[{"username":"u","password":"p"}]`,
			headers:  []string{"Authorization: Basic dTpw"},
		},
		{name: "datadog", config: `{"name":"datadog","config":{"host":"` + host + `","port":` + port + `}}`},
		hmacCase(),
		{
			name:   "http-log",
			config: `{"name":"http-log","config":{"http_endpoint":"http://` + sink + `/log","queue":{"max_batch_size":200,"max_coalescing_delay":1}}}`,
		},
		jwtCase(),
		{name: "key-auth", config: `{"name":"key-auth"}`, consumer: `"keyauth_credentials":[{"key":"k"}]`, headers: []string{"apikey: k"}},
		{
			name: "ldap-auth",
			config: `{"name":"ldap-auth","config":{"ldap_host":"127.0.0.1","ldap_port":` + ldapPort +
				`,"base_dn":"dc=test","attribute":"cn","cache_ttl":3600}}`,
			headers: []string{"Authorization: LDAP dTpw"},
		},
		{
			name: "ldap-auth-advanced",
			config: `{"name":"ldap-auth-advanced","config":{"ldap_host":"127.0.0.1","ldap_port":` + ldapPort +
				`,"base_dn":"dc=test","attribute":"cn","cache_ttl":3600,"consumer_optional":true}}`,
			headers: []string{"Authorization: LDAP dTpw"},
		},
		{name: "loggly", config: `{"name":"loggly","config":{"key":"k","host":"` + host + `","port":` + port + `}}`},
		{name: "oas-validation", config: `{"name":"oas-validation","config":{"api_spec_encoded":false,"api_spec":` + strconv.Quote(spec) + `}}`},
		{
			name:   "oauth2",
			config: `{"name":"oauth2","config":{"enable_client_credentials":true,"provision_key":"p","global_credentials":true}}`,
			consumer: `"oauth2_credentials":[{"id":"` + clientID +
				`","name":"app","client_id":"app","client_secret":"s","redirect_uris":["http://a.example"]}]`,
			entities: `"oauth2_tokens":[{"access_token":"token","expires_in":0,"token_type":"bearer","credential":{"id":"` + clientID + `"}}]`,
			headers:  []string{"Authorization: Bearer token"},
		},
		{name: "openid-connect", config: s.oidcPlugin(), headers: []string{"Authorization: Bearer " + s.tokens.rs256[0]}},
		{name: "opentelemetry", config: `{"name":"opentelemetry","config":{"traces_endpoint":"http://` + sink + `/v1/traces","sampling_rate":0.01}}`},
		{name: "proxy-cache", config: strings.TrimSuffix(strings.TrimPrefix(cachePlugin, `"plugins":[`), `],`)},
		{name: "rate-limiting-advanced", config: slidingLimit},
		{name: "rate-limiting local", config: `{"name":"rate-limiting","config":{"policy":"local","hour":1000000000}}`},
		{name: "rate-limiting cluster", config: `{"name":"rate-limiting","config":{"policy":"cluster","hour":1000000000}}`},
		{
			name:   "request-termination",
			config: `{"name":"request-termination","config":{"status_code":200,"content_type":"text/plain","body":"` + s.responseBody + `"}}`,
		},
		{
			name: "session",
			config: `{"name":"key-auth","config":{"anonymous":"` + anonymousID +
				`"}},{"name":"session","config":{"secret":"0123456789abcdef","cookie_secure":false}}`,
			consumer:       `"keyauth_credentials":[{"key":"k"}]`,
			extraConsumers: `,{"id":"` + anonymousID + `","username":"stranger"}`,
			loginHeaders:   []string{"apikey: k"},
		},
		webhookCase(),
		{name: "statsd", config: `{"name":"statsd","config":{"host":"` + host + `","port":` + port + `}}`},
		{name: "tcp-log", config: `{"name":"tcp-log","config":{"host":"` + host + `","port":` + port + `}}`},
		{name: "udp-log", config: `{"name":"udp-log","config":{"host":"` + host + `","port":` + port + `}}`},
		{
			name:   "zipkin",
			config: `{"name":"zipkin","config":{"http_endpoint":"http://` + sink + `/api/v2/spans","sample_ratio":0.01,"queue":{"max_batch_size":200}}}`,
		},
	}

	if _, err := os.Stat("/dev/log"); err == nil {
		cases = append(cases, pluginCase{name: "syslog", config: `{"name":"syslog"}`})
	}
	return cases
}

func jwtCase() pluginCase {
	text := base64.RawURLEncoding.EncodeToString
	signed := text([]byte(`{"alg":"HS256","typ":"JWT"}`)) + "." + text([]byte(`{"iss":"k"}`))
	return pluginCase{
		name:     "jwt",
		config:   `{"name":"jwt"}`,
		consumer: `"jwt_secrets":[{"key":"k","secret":"s","algorithm":"HS256"}]`,
		headers:  []string{"Authorization: Bearer " + signed + "." + text(hmacSHA256("s", signed))},
	}
}

// hmacCase signs the current date. The signature is valid for a day.
func hmacCase() pluginCase {
	date := time.Now().UTC().Format(http.TimeFormat)
	return pluginCase{
		name:     "hmac-auth",
		config:   `{"name":"hmac-auth","config":{"clock_skew":86400}}`,
		consumer: `"hmacauth_credentials":[{"username":"u","secret":"s"}]`,
		headers: []string{
			"Date: " + date,
			`Authorization: hmac username="u", algorithm="hmac-sha256", headers="date", signature="` +
				base64.StdEncoding.EncodeToString(hmacSHA256("s", "date: "+date)) + `"`,
		},
	}
}

// webhookCase signs a webhook with the current time. The signature is valid for a day.
func webhookCase() pluginCase {
	const body = `{"type":"user.created"}`
	at := strconv.FormatInt(time.Now().Unix(), 10)
	return pluginCase{
		name:   "standard-webhooks",
		config: `{"name":"standard-webhooks","config":{"secret_v1":"s","tolerance_second":86400}}`,
		body:   body,
		headers: []string{
			"Webhook-Id: m", "Webhook-Timestamp: " + at,
			"Webhook-Signature: v1," + base64.StdEncoding.EncodeToString(hmacSHA256("s", "m."+at+"."+body)),
		},
	}
}

func hmacSHA256(key, text string) []byte {
	h := hmac.New(sha256.New, []byte(key))
	_, _ = h.Write([]byte(text))
	return h.Sum(nil)
}

func (c *pluginCase) declarativeConfig(s *stack) string {
	extra := ""
	if c.consumer != "" {
		extra = `,"consumers":[{"username":"c",` + c.consumer + `}` + c.extraConsumers + `]`
	}
	if c.entities != "" {
		extra += "," + c.entities
	}
	return fmt.Sprintf(`{"_format_version":"3.0","plugins":[%s],"services":[{"name":"upstream","url":"http://%s","routes":[{"name":"r0","paths":["/r0"]}]}]%s}`,
		c.config, s.upstream, extra)
}

// cookies sends the login request and returns a Cookie header with the cookies that it sets.
func (c *pluginCase) cookies(ctx context.Context, s *stack, t testCase) ([]string, error) {
	if c.loginHeaders == nil {
		return nil, nil
	}

	t.headers = c.loginHeaders
	if err := s.configure(ctx, t); err != nil {
		return nil, err
	}

	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.url(t)+t.path, nil)
	if err != nil {
		return nil, err
	}
	for _, line := range c.loginHeaders {
		name, value, _ := strings.Cut(line, ": ")
		request.Header.Set(name, value)
	}

	response, err := client.Do(request)
	if err != nil {
		return nil, err
	}
	var pairs []string
	for _, cookie := range response.Cookies() {
		pairs = append(pairs, cookie.Name+"="+cookie.Value)
	}
	if err := response.Body.Close(); err != nil {
		return nil, err
	}

	if len(pairs) == 0 {
		return nil, fmt.Errorf("%s sets no cookie", s.url(t)+t.path)
	}
	return []string{"Cookie: " + strings.Join(pairs, "; ")}, nil
}
