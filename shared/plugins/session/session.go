// Package session implements the session plugin, which identifies a client by a cookie after it has
// authenticated once. It is used together with an authentication plugin that has an anonymous consumer,
// and defines the sessions entity.
//
// The cookie is encrypted and authenticated. With storage "cookie" it holds the session. With storage
// "kong" it holds the session ID, and the session is an entity that the control plane replicates to all
// nodes, so it can be revoked everywhere at once. A session expires when it is unused for
// idling_timeout, is not renewed within rolling_timeout, or reaches absolute_timeout. Nodes update its
// last-use time once a minute.
//
// With storage "kong", while the control plane is unreachable, existing sessions remain valid, new ones
// cannot be created, and logout returns 503 because the session cannot be deleted.
package session

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/bodyargs"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/fingerprint"
	"github.com/sluice-gateway/sluice/shared/secrets/websession"
)

const (
	storageCookie = "cookie"
	storageKong   = "kong"

	headerGroups = "X-Authenticated-Groups"
	// maxBody is the size limit, in bytes, of a body that is searched for logout_post_arg.
	maxBody = 1 << 20
	// maxQueuedTouches is the capacity of the queue of last-use updates. If the queue is full, the
	// update is dropped and a later request retries it.
	maxQueuedTouches = 1024
)

// Plugin is the session plugin.
var Plugin = &pdk.Plugin{
	Name:     "session",
	Priority: 1900,
	Role:     pdk.RoleAuthentication,
	Schema:   pluginSchema,
	Build:    pdk.Build(build),
	Entities: []*entity.Def{sessionsKind},
	Traits:   trait.Plugin{SendsSecrets: trait.Nowhere, SecretAccess: trait.Blind, Audit: warnOfSecrets, OptionalLogin: true},
}

type config struct {
	Secret                  *string  `json:"secret"`
	GeneratedSecret         string   `json:"generated_secret"`
	Storage                 string   `json:"storage"`
	Audience                string   `json:"audience"`
	IdlingTimeout           float64  `json:"idling_timeout"`
	RollingTimeout          float64  `json:"rolling_timeout"`
	AbsoluteTimeout         float64  `json:"absolute_timeout"`
	StaleTTL                float64  `json:"stale_ttl"`
	CookieName              string   `json:"cookie_name"`
	CookiePath              string   `json:"cookie_path"`
	CookieDomain            string   `json:"cookie_domain"`
	CookieSameSite          string   `json:"cookie_same_site"`
	CookieHTTPOnly          bool     `json:"cookie_http_only"`
	CookieSecure            bool     `json:"cookie_secure"`
	Remember                bool     `json:"remember"`
	RememberCookieName      string   `json:"remember_cookie_name"`
	RememberRollingTimeout  float64  `json:"remember_rolling_timeout"`
	RememberAbsoluteTimeout float64  `json:"remember_absolute_timeout"`
	ResponseHeaders         []string `json:"response_headers"`
	RequestHeaders          []string `json:"request_headers"`
	ReadBodyForLogout       bool     `json:"read_body_for_logout"`
	LogoutMethods           []string `json:"logout_methods"`
	LogoutQueryArg          string   `json:"logout_query_arg"`
	LogoutPostArg           string   `json:"logout_post_arg"`
	Bind                    []string `json:"bind"`
	HashSubject             bool     `json:"hash_subject"`
	StoreMetadata           bool     `json:"store_metadata"`
}

type plugin struct {
	config
	session, remember cookieStore
	slot              int
	touches           chan lastUseUpdate
	log               hclog.Logger
}

// lastUseUpdate is a pending update of a stored session's last-use time.
type lastUseUpdate struct {
	id   string // entity ID
	body []byte
}

func build(env pdk.Env, c config) (pdk.Phases, error) {
	secret, err := resolveSecret(env, &c)
	if err != nil {
		return pdk.Phases{}, err
	}

	cipher, err := websession.NewCipher(secret)
	if err != nil {
		return pdk.Phases{}, err
	}

	p := &plugin{config: c, slot: env.Slot(), log: env.Logger().With("plugin_id", env.PluginID())}
	p.session = cookieStore{
		name:          c.CookieName,
		cipher:        cipher,
		bind:          c.Bind,
		staleTTL:      int64(c.StaleTTL),
		storeMetadata: c.StoreMetadata,
		hashSubject:   c.HashSubject,
		timeouts:      websession.Timeouts{Idling: int64(c.IdlingTimeout), Rolling: int64(c.RollingTimeout), Absolute: int64(c.AbsoluteTimeout)},
		attributes: websession.Attributes{
			Path:     c.CookiePath,
			Domain:   c.CookieDomain,
			SameSite: c.CookieSameSite,
			Secure:   c.CookieSecure,
			HTTPOnly: c.CookieHTTPOnly,
		}.String(),
	}

	p.remember = p.session
	p.remember.name = c.RememberCookieName
	p.remember.persistent = true
	p.remember.staleTTL = 0
	p.remember.timeouts = websession.Timeouts{Rolling: int64(c.RememberRollingTimeout), Absolute: int64(c.RememberAbsoluteTimeout)}

	if c.Storage == storageKong {
		p.session.control = env.Control()
		p.remember.control = env.Control()
		p.touches = make(chan lastUseUpdate, maxQueuedTouches)
		env.Go(p.writeLastUseUpdates)
	}
	return pdk.Phases{Access: p.access, HeaderFilter: p.headerFilter}, nil
}

// requestState carries the session from the access phase to the header filter.
type requestState struct {
	state      *sessionData
	setCookies []string // Set-Cookie values
}

func (p *plugin) access(x *pdk.Exchange) error {
	now := x.Start.Unix()
	s, refusal := p.session.load(x, p.Audience, now)
	var persistent *sessionData
	if p.Remember {
		persistent, _ = p.remember.load(x, p.Audience, now)
	}
	if s == nil && persistent == nil {
		if refusal != "" {
			x.Host().RecordAuthFailure(refusal, "")
		}
		return nil
	}

	if p.wantsLogout(x) {
		return p.logout(x)
	}

	if !cmp.Or(s, persistent).Kept.suffice(x) {
		x.Host().RecordAuthFailure("the session began before a condition or template named a claim", "")
		return nil
	}

	v := &requestState{state: s}
	*x.Slot(p.slot) = v
	if s == nil { // restore the session from the remember cookie
		v.state = p.newSession(persistent, now)
		v.setCookies = p.saveSession(x, v.state, "", now)
	}

	consumer := auth.Consumer(x, v.state.Consumer)
	if consumer == nil || v.state.isRevoked(x.View) {
		x.Host().RecordAuthFailure("the session's consumer or credential was deleted or changed", "")
		v.state = nil
		sessionErr := p.session.remove(x)
		rememberErr := p.remember.remove(x)
		if err := errors.Join(sessionErr, rememberErr); err != nil {
			p.log.Warn("failed to remove the session of a revoked consumer or credential", "error", err)
		}
		v.setCookies = []string{p.session.expiredCookie()}
		return nil
	}

	if s != nil {
		p.refreshSession(x, v, now)
	}
	v.state.SetHeaders(x, &x.Request.Header, p.RequestHeaders, p.session.timeouts, now)
	auth.Succeed(x, consumer, pdk.Credential{ID: v.state.Credential, Authority: v.state.Authority, ConsumerID: consumer.ID, Key: v.state.Credential})
	v.state.Kept.publish(x)
	x.LabelCaller(v.state.Label)
	x.DistinguishCaller("session", v.state.ID) // many users may have logged in with that credential
	if s != nil {
		x.MarkVerified(websession.Cookie(&x.Request.Header, p.session.name))
	}

	// Do not replace an earlier plugin's empty list with nil, because acl would then use the consumer's groups.
	if v.state.Groups != nil || len(x.Groups) > 0 {
		x.Groups = v.state.Groups
	}
	if len(x.Groups) > 0 {
		x.Request.Header.Set(headerGroups, auth.JoinGroups(x.Groups))
	} else {
		x.Request.Header.Del(headerGroups)
	}
	return nil
}

// newSession returns a copy of s with a new ID and new timestamps.
func (p *plugin) newSession(s *sessionData, now int64) *sessionData {
	next := *s
	next.ID = websession.NewID()
	next.Created = now
	next.Rolled = now
	next.Touched = now
	return &next
}

// saveSession stores a session, and the persistent session if remember is enabled. It returns the Set-Cookie
// values, or nil on failure.
func (p *plugin) saveSession(x *pdk.Exchange, s *sessionData, old string, now int64) []string {
	line, err := p.session.save(x, s, old, now)
	if err != nil {
		p.log.Error("failed to save session", "request_id", strings.Clone(x.ID), "error", err)
		return nil
	}
	lines := []string{line}
	if !p.Remember {
		return lines
	}

	previous, _ := p.remember.load(x, p.Audience, now)
	if previous != nil && previous.Consumer == s.Consumer && previous.Credential == s.Credential && previous.Fingerprint == s.Fingerprint &&
		previous.Kept.equal(s.Kept) && !previous.NeedsRenewal(p.remember.timeouts, now) {
		return lines
	}

	persistent := *s
	oldPersistentID := ""
	persistent.ID = websession.NewID()
	persistent.Rolled = now
	persistent.Touched = now
	persistent.Created = now
	if previous != nil {
		oldPersistentID = previous.ID
		if previous.Consumer == s.Consumer {
			persistent.Created = previous.Created
		}
	}

	line, err = p.remember.save(x, &persistent, oldPersistentID, now)
	if err == nil && len(lines[0])+len(line) > maxCookies {
		err = errCookieTooLarge
	}
	if err != nil {
		p.log.Error("failed to save persistent session", "request_id", strings.Clone(x.ID), "error", err)
		return lines
	}
	return append(lines, line)
}

// refreshSession renews a session that is close to its rolling timeout, or updates its last-use time.
func (p *plugin) refreshSession(x *pdk.Exchange, v *requestState, now int64) {
	switch s := v.state; {
	case s.NeedsRenewal(p.session.timeouts, now):
		next := *s
		next.ID = websession.NewID()
		next.Rolled = now
		next.Touched = now
		if lines := p.saveSession(x, &next, s.ID, now); lines != nil {
			v.state = &next
			v.setCookies = lines
		}
	case s.NeedsTouch(p.session.timeouts, now):
		s.Touched = now
		if p.touches == nil {
			if line, err := p.session.save(x, s, "", now); err == nil {
				v.setCookies = []string{line}
			}
			return
		}

		stored := p.session.findStoredSession(x, s.ID)
		body, ttl := p.session.entityBody(s, now)
		if stored == nil || ttl == 0 {
			return
		}

		select {
		case p.touches <- lastUseUpdate{strings.Clone(stored.ID), body}:
		default: // the queue is full; the next request retries
		}
	}
}

// writeLastUseUpdates writes queued last-use updates to the control plane until ctx is done.
func (p *plugin) writeLastUseUpdates(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case t := <-p.touches:
			err := p.session.applyWrites(ctx, pdk.EntityWrite{Op: pdk.WriteUpdate, Kind: sessionsKind.Kind(), ID: t.id, Body: t.body})
			if err != nil && !errors.Is(err, pdk.ErrWriteNotFound) && !errors.Is(err, pdk.ErrControlPlaneUnreachable) {
				p.log.Warn("failed to update the session's last use", "error", err)
			}
		}
	}
}

// wantsLogout reports whether the request is a logout request.
func (p *plugin) wantsLogout(x *pdk.Exchange) bool {
	if !slices.Contains(p.LogoutMethods, x.Request.Method) {
		return false
	}
	if p.LogoutQueryArg != "" && pdk.QueryCount(x.Request.RawQuery, p.LogoutQueryArg) > 0 {
		return true
	}
	if !p.ReadBodyForLogout || p.LogoutPostArg == "" || x.Request.Method == "GET" {
		return false
	}

	body := bodyargs.Read(x, maxBody)
	return body != nil && body.Has(p.LogoutPostArg)
}

func (p *plugin) logout(x *pdk.Exchange) error {
	err := p.session.remove(x)
	x.Response.AddSessionCookie(p.session.expiredCookie())
	if p.Remember {
		rememberErr := p.remember.remove(x)
		err = errors.Join(err, rememberErr)
		x.Response.AddSessionCookie(p.remember.expiredCookie())
	}
	if err != nil {
		p.log.Warn("failed to end session", "error", err)
		return x.Fail(503, "The session cannot be ended now")
	}
	return x.ExitBody(200, "", nil)
}

func (p *plugin) headerFilter(x *pdk.Exchange) error {
	slot := x.Slot(p.slot)
	v, _ := (*slot).(*requestState)
	if v == nil {
		v = &requestState{}
	}

	now := x.Start.Unix()
	if x.Consumer != nil && x.Credential != (pdk.Credential{}) {
		id := x.Credential.ID
		if id == "" {
			id = x.Consumer.ID
		}

		if v.state == nil || v.state.Consumer != x.Consumer.ID || v.state.Credential != id {
			old := ""
			if v.state != nil {
				old = v.state.ID
			}
			s := p.newSession(&sessionData{
				Session:     websession.Session{Audience: p.Audience, Subject: subject(x.Consumer)},
				Consumer:    x.Consumer.ID,
				Credential:  strings.Clone(id),
				Groups:      cloneStrings(x.Groups),
				Fingerprint: fingerprint.Find(x.View, id),
				Authority:   strings.Clone(x.Credential.Authority),
				Kept:        keepClaims(x),
			}, now)
			if label := x.CallerLabel(); label != x.Consumer.Username && len(label) <= maxLabel {
				s.Label = strings.Clone(label)
			}
			v.state = s
			v.setCookies = p.saveSession(x, s, old, now)
			if v.setCookies == nil {
				v.state = nil
			}
		}
	}

	for _, line := range v.setCookies {
		x.Response.AddSessionCookie(line)
	}
	if v.state != nil {
		v.state.SetHeaders(x, &x.Response.Header, p.ResponseHeaders, p.session.timeouts, now)
	}
	*slot = nil
	return nil
}

func subject(c *entity.Consumer) string {
	switch {
	case c.Username != "":
		return c.Username
	case c.CustomID != "":
		return c.CustomID
	}
	return c.ID
}

func cloneStrings(list []string) []string {
	out := slices.Clone(list) // nil stays nil
	for i, s := range list {
		out[i] = strings.Clone(s)
	}
	return out
}
