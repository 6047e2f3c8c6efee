// Package ldapauth has the plugins ldap-auth and ldap-auth-advanced, which check usernames and
// passwords against an LDAP server. It owns the connection pools and the caches of results. Only
// ldap-auth-advanced searches for users and maps them to groups and consumers.
package ldapauth

import (
	"crypto/sha256"
	"encoding/hex"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

// Plugin is ldap-auth.
var Plugin = &pdk.Plugin{
	Name:     "ldap-auth",
	Priority: 1200,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
}

// server is the part of a config that says whom to ask, and how.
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
	scheme    string
	refused   auth.Failure
	attempt   func(x *pdk.Exchange) (auth.Failure, error)
	directory *directory
	// login checks one username and password, and authenticates the exchange on success.
	login func(x *pdk.Exchange, username, password string) (auth.Failure, error)
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p, err := newPlugin(env, c)
	if err != nil {
		return pdk.Phases{}, err
	}
	return pdk.Phases{Access: p.access}, nil
}

func newPlugin(env pdk.Env, c config) (*plugin, error) {
	p := &plugin{config: c, scheme: c.HeaderType}
	if p.scheme == "" || p.scheme == "ldap" {
		p.scheme = "LDAP"
	}
	p.refused = auth.Failure{Status: 401, Message: "Unauthorized", Challenge: auth.Challenge(p.scheme, c.Realm)}
	p.attempt, p.login = p.authenticate, p.bind
	key, err := pdk.SharedKey(c.server)
	if err != nil {
		return nil, err
	}
	p.directory, _ = env.Shared(key, func() any { return newDirectory(c.server, env.TrustedRoots(), env.Logger()) }).(*directory)
	return p, nil
}

func (p *plugin) access(x *pdk.Exchange) error { return auth.Access(x, p.Anonymous, p.attempt) }

func (p *plugin) authenticate(x *pdk.Exchange) (auth.Failure, error) {
	h := &x.Request.Header
	for _, name := range [...]string{"Proxy-Authorization", "Authorization"} {
		username, password, ok := auth.Password(p.scheme, h.Get(name))
		if !ok || password == "" { // an empty password makes an anonymous bind, which succeeds
			continue
		}
		failure, err := p.login(x, username, password)
		if err != nil {
			return auth.Failure{}, err
		}
		if failure.Status == p.refused.Status {
			continue
		}
		if p.HideCredentials {
			h.Del("Authorization")
			h.Del("Proxy-Authorization")
		}
		return failure, nil
	}
	return p.refused, nil
}

func (p *plugin) bind(x *pdk.Exchange, username, password string) (auth.Failure, error) {
	if good, err := p.directory.knows(username, password); err != nil || !good {
		return p.refused, err
	}
	auth.Succeed(x, nil, pdk.Credential{ID: p.id(username), Key: username})
	return auth.Failure{}, nil
}

// id names a user of a directory on all nodes, such as to count requests by. It shows in
// logs, so that the password, which is in Kong's, is not in it.
func (p *plugin) id(username string) string {
	sum := sha256.Sum256([]byte(strings.Join([]string{strings.ToLower(p.Host), p.BaseDN, p.Attribute, username}, "\x00")))
	return "ldap_auth_cache:" + hex.EncodeToString(sum[:])
}

// seconds and milliseconds turn a config's number into a duration, of a year at most.
func seconds(n float64) time.Duration {
	return time.Duration(min(n, 365*24*3600) * float64(time.Second))
}

func milliseconds(n float64) time.Duration { return seconds(n / 1000) }
