// Package ldapauth implements the ldap-auth and ldap-auth-advanced plugins, which check usernames and
// passwords against an LDAP server, with connection pools and result caches. Only ldap-auth-advanced
// searches for users and maps them to groups and consumers.
package ldapauth

import (
	"time"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/logincache"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
)

// Plugin is the ldap-auth plugin.
var Plugin = &pdk.Plugin{
	Name:     "ldap-auth",
	Priority: 1200,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits:   trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Reads, Anonymous: "config.anonymous"},
}

// server is the part of a config that identifies the LDAP server and how to query it.
type server struct {
	Host      string  `json:"ldap_host"`
	Port      int     `json:"ldap_port"`
	LDAPS     bool    `json:"ldaps"`
	StartTLS  bool    `json:"start_tls"`
	Verify    bool    `json:"verify_ldap_host"`
	BaseDN    string  `json:"base_dn"`
	Attribute string  `json:"attribute"`
	CacheTTL  float64 `json:"cache_ttl"`
	Timeout   float64 `json:"timeout"`
	Keepalive float64 `json:"keepalive"`
}

type config struct {
	server
	HideCredentials bool   `json:"hide_credentials"`
	Anonymous       string `json:"anonymous"`
	HeaderType      string `json:"header_type"`
	Realm           string `json:"realm"`
}

type plugin struct {
	config
	scheme       string
	authority    string
	unauthorized auth.Failure
	missing      *reason.Missing
	attempt      func(x *pdk.Exchange) (auth.Failure, error)
	directory    *directory
	// login checks one username and password, and authenticates the exchange on success.
	login func(x *pdk.Exchange, username, password string) (auth.Failure, error)
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p, err := newPlugin(env, c)
	if err != nil {
		return pdk.Phases{}, err
	}
	login := &pdk.Login{Reads: []string{"Authorization", "Proxy-Authorization"}, Yields: c.Anonymous != ""}
	return pdk.Phases{Access: p.access, Login: login}, nil
}

func newPlugin(env pdk.Env, c config) (*plugin, error) {
	p := &plugin{config: c, scheme: c.HeaderType, authority: authorityOf(c.Port)}
	if p.scheme == "" || p.scheme == "ldap" {
		p.scheme = "LDAP"
	}
	p.unauthorized = auth.Failure{Status: 401, Message: "Unauthorized", Challenge: auth.Challenge(p.scheme, c.Realm)}
	p.missing = reason.Basic(p.scheme).WithAnonymous(c.Anonymous)
	p.attempt = p.authenticate
	p.login = p.bind
	key, err := pdk.SharedKey(c.server)
	if err != nil {
		return nil, err
	}
	binds := logincache.SharedTable[string](env, "binds")
	p.directory, _ = env.Shared(key, func() any { return newDirectory(c.server, binds, env.TrustedRoots(), env.Logger()) }).(*directory)
	return p, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	if p.HideCredentials && auth.Skips(x, p.Anonymous) {
		auth.HideScheme(x, "Proxy-Authorization", p.scheme)
		auth.HideScheme(x, "Authorization", p.scheme)
	}
	return auth.Access(x, p.Anonymous, p.attempt)
}

func (p *plugin) authenticate(x *pdk.Exchange) (auth.Failure, error) {
	h := &x.Request.Header
	var why string
	for _, name := range [...]string{"Proxy-Authorization", "Authorization"} {
		username, password, ok := auth.ParseBasic(p.scheme, h.Get(name))
		if !ok && name == "Authorization" && why == "" {
			why = p.missing.Reason(x) // while the header is still there
		}
		if p.HideCredentials { // also a wrong password, because the request may continue as the anonymous consumer
			auth.HideScheme(x, name, p.scheme)
		}
		if !ok {
			continue
		}
		if password == "" { // LDAP treats it as an anonymous bind, which succeeds
			why = "the password is empty"
			continue
		}

		failure, err := p.login(x, username, password)
		if err != nil {
			return auth.Failure{}, err
		}
		if failure.Status == p.unauthorized.Status {
			why = failure.Reason
			continue
		}
		return failure, nil
	}

	return p.unauthorized.WithReason(why), nil
}

func (p *plugin) bind(x *pdk.Exchange, username, password string) (auth.Failure, error) {
	if refusal, err := p.directory.checkPassword(username, password); err != nil || refusal != "" {
		return p.unauthorized.WithReason(refusal), err
	}
	auth.Succeed(x, nil, pdk.Credential{ID: p.credentialID(username), Authority: p.authority, Key: username})
	x.LabelCaller(username)
	x.DistinguishCaller("ldap", username) // an attribute may be case-sensitive, and the upstream sees the spelling
	return auth.Failure{}, nil
}

// seconds converts a config value to a duration of at most one year.
func seconds(n float64) time.Duration {
	return time.Duration(min(n, 365*24*3600) * float64(time.Second))
}

func milliseconds(n float64) time.Duration { return seconds(n / 1000) }
