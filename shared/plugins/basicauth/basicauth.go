// Package basicauth implements the basic-auth plugin, which authenticates consumers by username and
// password. It defines the basicauth_credentials entity and its password hashes. New passwords use
// Argon2id. Kong's salted hashes are accepted on import, and the control plane later upgrades
// them without knowing the password.
package basicauth

import (
	"crypto/sha256"
	"crypto/subtle"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/logincache"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// Plugin is the basic-auth plugin.
var Plugin = &pdk.Plugin{
	Name:     "basic-auth",
	Priority: 1100,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Entities: []*entity.Def{Credentials},
	Traits:   trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Blind, Anonymous: "config.anonymous"},
}

var pluginSchema = &schema.Schema{
	Name: "basic-auth",
	Fields: []schema.Field{
		schema.NoConsumer(),
		schema.ProtocolsHTTP(),
		schema.PluginConfig(
			schema.Field{Name: "anonymous", Type: schema.String}.
				Described("ID or username of the consumer as which requests with missing or wrong credentials pass. When unset, they get 401."),
			schema.Field{Name: "hide_credentials", Type: schema.Boolean, Default: true, Required: true}.
				Described("Remove the credentials before proxying."),
			schema.Field{Name: "realm", Type: schema.String, Default: "service", Required: true}.Described("Realm in WWW-Authenticate."),
			schema.Principals(),
			schema.PrincipalsCache(),
			schema.RecordOf(
				schema.OneOf("off", "memory", "cluster", "redis").Named("strategy").Defaults("off"),
				schema.RecordOf(schema.RedisServer()...).Named("redis"),
			).Named("brute_force_protection").AsUnsupported().OnlyWhen("brute_force_protection.strategy", "memory", "cluster", "redis").AsExtra(),
		).With(schema.Public, "anonymous realm"),
	},
}

// Credential is a basicauth_credentials entity.
type Credential struct {
	ID       string      `json:"id"`
	Consumer *entity.Ref `json:"consumer"`
	Username string      `json:"username"`
	// Password is a hash in one of the formats listed in password.go.
	Password  string   `json:"password"`
	Tags      []string `json:"tags"`
	CreatedAt int64    `json:"created_at"`
}

// Credentials defines the "basicauth_credentials" entity kind.
var Credentials = &entity.Def{
	New: func() any { return new(Credential) },
	Schema: schema.Describe(basicauthCredentialsDescriptions, &schema.Schema{
		Name:            "basicauth_credentials",
		PrimaryKey:      []string{"id"},
		EndpointKey:     "username",
		CacheKey:        []string{"username"},
		AdminName:       "basic-auths",
		AdminNestedName: "basic-auth",
		Workspaceable:   true,
		Fields: []schema.Field{
			schema.ID(),
			schema.CreatedAt(),
			schema.ForeignTo("consumers", "cascade").Named("consumer").AsRequired(),
			{Name: "username", Type: schema.String, Visibility: schema.Public, Unique: true, Required: true},
			{Name: "password", Type: schema.String, Required: true, Encrypted: true},
			schema.Tags(),
		},
		Rules:        []schema.Rule{schema.Matches(schema.NameUser, "username")},
		Normalize:    markPlainPassword,
		TransformOn:  []string{"password", "consumer"},
		TransformFor: hashPasswordField,
		Slow:         needsKeyDerivation,
		Outdated: func(o schema.Object) bool {
			password, _ := o["password"].(string)
			return isKongHash(password)
		},
		Upgrade: upgradeCredential,
	}),
	Traits: trait.Entity{
		Additive:     true,
		Proof:        func(schema.Object) string { return "password" },
		HeaderFields: []string{"username"},
		Password: trait.Password{
			Field:           "password",
			IsHashed:        func(schema.Object) bool { return true },
			NeedsConsumerID: needsConsumerID,
			LooksPlain:      func(hash string) bool { return len(hash) == 2*sha256.Size },
		},
	},
}

type config struct {
	Anonymous       string `json:"anonymous"`
	HideCredentials bool   `json:"hide_credentials"`
	Realm           string `json:"realm"`
}

type plugin struct {
	config
	challenge string
	missing   *reason.Missing
	attempt   func(x *pdk.Exchange) (auth.Failure, error)
	verdicts  *passwordCache
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	p := &plugin{config: c, challenge: auth.Challenge("Basic", c.Realm)}
	p.verdicts = &passwordCache{logincache.SharedHashes(env)}
	p.missing = reason.Basic("Basic").WithAnonymous(c.Anonymous)
	p.attempt = p.authenticate
	login := &pdk.Login{Reads: []string{"Authorization", "Proxy-Authorization"}, Yields: c.Anonymous != ""}
	return pdk.Phases{Access: p.access, Login: login}, nil
}

func (p *plugin) access(x *pdk.Exchange) error {
	if p.HideCredentials && auth.Skips(x, p.Anonymous) {
		hideUnusedPassword(x)
	}
	return auth.Access(x, p.Anonymous, p.attempt)
}

// hideUnusedPassword hides a consumer's password in a request that needs none, as a browser sends it beside a
// session cookie. Any other may be meant for the upstream.
func hideUnusedPassword(x *pdk.Exchange) {
	for _, name := range [...]string{"Proxy-Authorization", "Authorization"} {
		username, _, ok := auth.ParseBasic("Basic", x.Request.Header.Get(name))
		if ok && x.View.ByKey(Credentials, "username", username) != nil {
			auth.HideScheme(x, name, "Basic")
			return
		}
	}
}

func (p *plugin) authenticate(x *pdk.Exchange) (auth.Failure, error) {
	unauthorized := auth.Failure{Status: 401, Message: "Unauthorized", Challenge: p.challenge}
	h := &x.Request.Header

	var c *Credential
	var password string
	var why string
	for _, name := range [...]string{"Proxy-Authorization", "Authorization"} {
		username, given, ok := auth.ParseBasic("Basic", h.Get(name))
		if !ok && name == "Authorization" && why == "" {
			why = p.missing.Reason(x) // while the header is still there
		}
		if p.HideCredentials {
			auth.HideScheme(x, name, "Basic")
		}
		if !ok {
			continue
		}

		c, _ = x.View.ByKey(Credentials, "username", username).(*Credential)
		if c != nil {
			password = given
			break
		}
		why = "unknown username: no basic-auth credential has it" // not quoted, because it may be a misplaced password
		if auth.ConsumerBy(x, username, "username") != nil {
			why = reason.Format(&x.Text, "unknown username: %v is a consumer, but no basic-auth credential has that username", username)
		}
	}

	if c == nil {
		return unauthorized.WithReason(why), nil
	}
	if c.Consumer == nil || !auth.IsUsableSecret(password) {
		return unauthorized.WithReason(wrongPassword(x, c, password)), nil
	}

	valid, err := p.verdicts.check(c.ID, c.Password, password, c.Consumer.ID)
	if err != nil {
		return auth.Failure{Status: 503, Reason: err.Error()}, nil
	}
	if !valid {
		return unauthorized.WithReason(wrongPassword(x, c, password)), nil
	}

	consumer := auth.Consumer(x, c.Consumer.ID)
	if consumer == nil {
		return unauthorized.WithReason("the credential's consumer does not exist"), nil
	}
	auth.Succeed(x, consumer, pdk.Credential{ID: c.ID, ConsumerID: consumer.ID, Key: c.Username, Secret: password, Entity: c})
	x.LabelCaller(c.Username)
	return auth.Failure{}, nil
}

func wrongPassword(x *pdk.Exchange, c *Credential, password string) string {
	if subtle.ConstantTimeCompare([]byte(password), []byte(c.Password)) == 1 {
		return reason.Format(&x.Text, "wrong password for %v; the value is the stored hash, not the password", c.Username)
	}
	return reason.Format(&x.Text, "wrong password for %v%v", c.Username, reason.PasswordFlaw(password))
}
