// Package htpasswdauth implements the htpasswd-auth plugin: HTTP Basic authentication against the
// entries of an htpasswd file. Unlike those of basic-auth, its users belong to one config and are not
// consumers, so the same name can have different passwords on different routes.
package htpasswdauth

import (
	"net/http"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/logincache"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// maxPasswordLength is the limit of Apache's htpasswd, in bytes. Hashing time grows with the length.
const maxPasswordLength = 255

// Plugin is the htpasswd-auth plugin. It runs after ip-restriction, so denied clients cause no hashing.
var Plugin = &pdk.Plugin{
	Name:     "htpasswd-auth",
	Priority: 980,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Traits:   trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Blind},
}

var pluginSchema = &schema.Schema{
	Name: "htpasswd-auth",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "htpasswd", Type: schema.String, Required: true, Referenceable: true, Encrypted: true}.
				Described("Lines of the form user:hash. A hash is bcrypt, $apr1$, $1$, $5$, $6$, {SHA}, {SSHA} or {PLAIN}."),
			schema.Field{
				Name:      "realm",
				Type:      schema.String,
				Default:   "service",
				Required:  true,
				MatchNone: []schema.Pattern{{Pattern: "%c", Err: "contains a control character"}},
			}.
				Described("Realm in WWW-Authenticate."),
			schema.Field{Name: "hide_credentials", Type: schema.Boolean, Default: true, Required: true}.
				Described("Remove the Authorization header before proxying."),
		).With(schema.Public, "realm"),
	},
}

type config struct {
	Htpasswd        string `json:"htpasswd"`
	Realm           string `json:"realm"`
	HideCredentials bool   `json:"hide_credentials"`
}

type plugin struct {
	users           map[string]user
	realm           string
	challenge       string
	hideCredentials bool
	hashes          *logincache.Hashes
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{realm: c.Realm, challenge: auth.Challenge("Basic", c.Realm), hideCredentials: c.HideCredentials}
	if !env.Validating() || !schema.IsReference(c.Htpasswd) {
		var err error
		if p.users, err = parseUsers(c.Htpasswd); err != nil {
			return pdk.Phases{}, schema.Violate("config.htpasswd", err.Error())
		}
	}
	p.hashes = logincache.SharedHashes(env)
	login := &pdk.Login{Reads: []string{"Authorization"}}
	return pdk.Phases{Access: p.access, Login: login}, nil
}

var missing = reason.Basic("Basic")

func (p *plugin) refuse(x *pdk.Exchange, why string) error {
	x.Response.Header.Set("WWW-Authenticate", p.challenge)
	return x.WithReason(why).Exit(http.StatusUnauthorized, "Unauthorized")
}

func (p *plugin) checkPassword(u user, password string) (bool, error) {
	return p.hashes.Check(p.hashes.Key(u.hash, u.hash, password), func() bool { return u.MatchesPassword(password) })
}

func (p *plugin) access(x *pdk.Exchange) error {
	name, password, ok := auth.ParseBasic("Basic", x.Request.Header.Get("Authorization"))
	if !ok {
		return p.refuse(x, missing.Reason(x))
	}

	u, known := p.users[name]
	if !known {
		return p.refuse(x, "unknown username: no line of htpasswd has it") // not quoted, because it may be a misplaced password
	}

	valid := len(password) <= maxPasswordLength
	if valid {
		var err error
		if valid, err = p.checkPassword(u, password); err != nil {
			return x.WithReason(err.Error()).Fail(http.StatusServiceUnavailable, "")
		}
	}
	if !valid {
		return p.refuse(x, reason.Format(&x.Text, "wrong password for %v%v", name, reason.PasswordFlaw(password)))
	}

	x.NameCaller(x.Text.Concat(p.realm, ":", u.checksum), name)
	if p.hideCredentials {
		x.HideHeader("Authorization")
	}
	return nil
}
