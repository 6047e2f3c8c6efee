// Package openidconnect implements the openid-connect plugin: an OAuth 2.0 resource server and an
// OpenID Connect relying party.
//
// A request goes through three steps:
//   - authenticate turns a credential into an identity, which holds everything derived from the tokens
//     and is cached.
//   - authorize checks what can change between requests: the time, the client certificate and the
//     consumers.
//   - admit starts a session and sets headers.
//
// A cached bearer token passes all three steps without a lock or an allocation.
package openidconnect

import (
	"encoding/json"
	"errors"
	"fmt"
	"net/url"
	"sync"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/pdk/payload"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/denial"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/idp"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/protocols/redis"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

// Plugin is the openid-connect plugin.
var Plugin = &pdk.Plugin{
	Name:     "openid-connect",
	Priority: 1050,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    build,
	Entities: []*entity.Def{recordsKind},
	Partial:  entity.PartialSlot{Type: entity.PartialRedisEE, Path: "config.redis"},
	Traits: trait.Plugin{
		Cloneable: true,

		SendsSecrets:   trait.Nowhere,
		SecretAccess:   trait.Reads,
		Credentials:    secretNames,
		VerifiesTokens: true,
		Anonymous:      "config.anonymous",
		NamesGroups:    trait.ConfigSets("authenticated_groups_claim"),
		AlwaysDumped:   []string{"config." + saltField},
		Denials:        denial.Declare(denial.List{Field: "config.claims_forbidden"}),
	},
}

type plugin struct {
	config
	log      hclog.Logger
	slot     int
	provider *idp.Provider
	clients  []idp.Client
	calls    callExtras
	realm    string
	missing  *reason.Missing

	baseScope    tokencache.Scope
	cache        *idp.Cache[identity]
	clusterCache *redis.Client // nil if the cluster cache is disabled

	records  *recordStore
	sessions sessionSettings
	// needs is what this config reads from a session, and groups are the configs that share one, by client.
	needs       needs
	needsDigest string
	groups      []*sessionGroup

	upstreamRules, downstreamRules []headerRule
	// reserved are the request headers that only the plugin may set.
	reserved []string
}

func build(env pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
	return new(plugin).configure(env, raw)
}

func (p *plugin) configure(env pdk.Env, raw json.RawMessage) (pdk.Phases, error) {
	p.log = env.Logger().With("plugin_id", env.PluginID())
	p.slot = env.Slot()
	if err := json.Unmarshal(raw, &p.config); err != nil {
		return pdk.Phases{}, fmt.Errorf("decode config: %w", err)
	}

	var err error
	p.clients, err = newClients(&p.config)
	if err != nil || env.Validating() {
		return pdk.Phases{}, err
	}
	p.VerifyField = "ssl_verify"
	p.MutualVerifyField = "tls_client_auth_ssl_verify"
	p.provider, err = idp.Shared(env, &p.Config)
	if err != nil {
		return pdk.Phases{}, err
	}

	log := env.Logger()
	control := env.Control()
	p.records, _ = env.Shared("records", func() any { return newRecordStore(control, log) }).(*recordStore)
	p.cache = idp.SharedCache[identity](env)
	// Scope cache entries by the raw config. Identical configs then share entries, and any config
	// change invalidates them.
	p.baseScope = p.baseScope.With(string(raw))
	if p.ClusterCacheStrategy == "redis" && p.CacheIntrospection && len(p.ClusterCacheItems) > 0 {
		p.clusterCache = redis.Shared(env, &p.ClusterCacheRedis)
	}

	if len(p.ConsumerClaim) > 0 {
		p.ConsumerClaims = append(p.ConsumerClaims, p.ConsumerClaim)
	}
	if u, err := url.Parse(p.Issuer); err == nil {
		p.realm = u.Hostname()
	}

	p.missing = reason.NewMissing("credentials", p.sources()).WithAnonymous(p.Anonymous)
	p.calls = newCallExtras(&p.config)
	p.buildHeaderRules()
	if err := p.buildSessions(env); err != nil {
		return pdk.Phases{}, err
	}
	p.joinGroups(env)
	if p.SessionSecret == nil && p.AuthMethods.has(byCode) && len(p.ClientID) > 0 {
		p.records.prepareKey()
	}

	phases := pdk.Phases{Access: p.access, HeaderFilter: p.headerFilter, Login: p.subrequestLogin(), Vouches: p.reserved}
	if p.ProofMTLS != "off" {
		phases.ClientCertificate = &pdk.CertificateRequest{}
	}
	return phases, nil
}

// request is the plugin's state for one exchange, from access to the header filter.
type request struct {
	*plugin
	x      *pdk.Exchange
	now    int64 // Unix seconds
	client int   // index into clients

	body     *payload.Payload
	bodyRead bool

	// method is the method that authenticated the request.
	// source is where the credential was found.
	method authMethod
	source credentialSource
	// login is the login whose callback this request is.
	login *pendingLogin
	// session is the current session; its ID is "" if there is none.
	session session
	// ignoredSession means that the request has a session, and another caller's credential.
	ignoredSession bool
	// unusable says why the request's session could not be used, if the user is not the cause.
	unusable error
	// admitted is the identity of the request once it is accepted.
	// cookies are the Set-Cookie values to add to the response.
	admitted *identity
	cookies  []string
	// written is nil unless cookies holds a session that could be made smaller.
	written *writtenSession
}

var requestPool = sync.Pool{New: func() any { return new(request) }}

func (p *plugin) access(x *pdk.Exchange) error {
	if !p.RunOnPreflight && x.Request.Method == "OPTIONS" {
		p.stripReservedHeaders(x)
		return nil
	}

	r, _ := requestPool.Get().(*request)
	r.plugin = p
	r.x = x
	r.now = x.Start.Unix()
	*x.Slot(p.slot) = r

	err := auth.Access(x, p.Anonymous, func(*pdk.Exchange) (auth.Failure, error) {
		if err := r.handle(); err != nil {
			return r.failureFor(err), nil
		}
		return auth.Failure{}, nil
	})
	if r.admitted == nil {
		p.stripReservedHeaders(x)
	}
	if p.HideCredentials && p.AuthMethods.has(bySession) {
		r.hideCookies(isDefaultName) // also those of other logins
	}
	return err
}

func (r *request) handle() error {
	r.selectClient()
	if r.wantsLogout() {
		return r.logout()
	}

	id, err := r.authenticate()
	if err != nil {
		return r.handleUnauthenticated(err)
	}

	consumer, groups, err := r.authorize(id)
	if err != nil {
		return err
	}
	return r.admitIdentity(id, consumer, groups)
}

// handleUnauthenticated sends a browser to the provider if a login can help. Otherwise it returns err.
func (r *request) handleUnauthenticated(err error) error {
	switch {
	case errors.Is(err, errRestartLogin):
		return r.restartLogin()
	case errors.Is(err, errInvalidLoginState):
		return r.resumeOldLogin()
	case !errors.Is(err, idp.ErrNoCredential) || !r.canLogin():
		return err
	case r.isCallback():
		r.login = r.guessLogin()
		return r.resumeOldLogin()
	}

	switch {
	case !r.x.KeepsNotes():
	case r.unusable != nil:
		r.x.Note(r.unusable.Error())
	default:
		r.x.Note(r.missing.Reason(r.x))
	}
	return r.startLogin()
}

// authenticate uses the first credential that it finds, in Kong's order.
func (r *request) authenticate() (*identity, error) {
	if r.AuthMethods.has(byCode) {
		// Check for a login callback before checking the session, because another tab may have created
		// a session since this login began.
		if id, err := r.finishLogin(); id != nil || err != nil {
			return id, err
		}
	}

	if r.AuthMethods.has(bySession) {
		if id, err := r.resumeSession(); id != nil || err != nil {
			return id, err
		}
	}
	if r.AuthMethods.has(byAccessToken) {
		if token := r.bearerToken(); token != "" {
			return r.verifyBearer(token)
		}
	}
	return r.tryGrants()
}

func (r *request) admitIdentity(id *identity, consumer *entity.Consumer, groups []*entity.ConsumerGroup) error {
	if r.method == 0 {
		r.method = id.Method
	}
	startsSession := r.startsSession(r.method)
	returnsToPage := r.LoginAction == "" && r.login != nil && startsSession
	redirects := returnsToPage || (r.LoginAction == "redirect" && r.login != nil)
	if redirects {
		r.markLoginDone() // before the session, which gets the room that is left for cookies
	}

	if startsSession {
		// Failing to start a session is fatal only for a browser login. Other callers send their
		// credential with every request.
		if err := r.startSession(id); err != nil && r.method == byCode {
			return err
		} else if err != nil {
			r.logError(err)
		}
	}
	if redirects {
		r.extendLoginCookie()
	}

	r.admitted = id
	if r.HideCredentials {
		r.hideCredential()
	}
	idp.Admit(r.x, consumer, id.credential)
	r.publishClaims(id)
	if id.Unverified && id.Access != "" { // it is a secret, although the credential lacks it
		r.x.Secrets.Add(id.Access)
		r.x.MarkVerified(id.Access)
	}
	r.x.DistinguishCaller("claims", id.claimsDigest)
	if groups != nil {
		r.x.ConsumerGroups = groups
	}
	r.setUpstreamHeaders(id)

	switch {
	case returnsToPage:
		return r.sendBack(r.returnURL())
	case (r.LoginAction == "redirect" || r.LoginAction == "response") && r.LoginMethods.has(r.method):
		return r.respondToLogin(id)
	case r.login != nil:
		r.restoreRequest()
	}
	return nil
}

func (p *plugin) headerFilter(x *pdk.Exchange) error {
	slot := x.Slot(p.slot)
	r, _ := (*slot).(*request)
	if r == nil {
		return nil
	}
	r.setResponseHeaders()
	clear(r.cookies)
	*r = request{cookies: r.cookies[:0]}
	*slot = nil
	requestPool.Put(r)
	return nil
}
