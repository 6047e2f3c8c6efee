// Package proxycache implements the proxy-cache and proxy-cache-advanced plugins, which serve cached
// upstream responses from the node's memory or from Redis.
//
// All configs of a plugin share one LRU store, limited by mem_cache_size. With cache_control, the
// rules of RFC 9111 for shared caches and of RFC 5861 apply; otherwise a response is fresh for cache_ttl.
// Concurrent misses for one resource are collapsed into one upstream request.
//
// It never stores Set-Cookie, private and no-store responses, responses to HEAD, 206 and 304 responses, or responses with
// trailers. See lookup for how it keeps apart the users whom only the upstream authenticates.
package proxycache

import (
	"context"
	"crypto/sha256"
	"errors"
	"math"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/internal/trait"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins/internal/reason"
	"github.com/sluice-gateway/sluice/shared/protocols/redis"
	"github.com/sluice-gateway/sluice/shared/schema"
)

const pluginName = "proxy-cache"

// Plugin is the proxy-cache plugin.
var Plugin = &pdk.Plugin{
	Name:      pluginName,
	Priority:  100,
	Role:      pdk.RoleOptional,
	Caches:    true,
	Schema:    pluginSchema,
	Build:     pdk.Build(build),
	Endpoints: adminAPI(pluginName).endpoints(),
	Command:   handleCommand,
	Traits: trait.Plugin{
		SendsSecrets: trait.Nowhere,
		SecretAccess: trait.Blind,
		Purges:       &trait.Purges{Commands: purgeCommands(), MemoryOnly: memoryOnly},
	},
}

type config struct {
	ResponseCode    []int         `json:"response_code"`
	RequestMethod   []string      `json:"request_method"`
	ContentType     []string      `json:"content_type"`
	CacheTTL        int64         `json:"cache_ttl"`
	Strategy        string        `json:"strategy"`
	CacheControl    bool          `json:"cache_control"`
	IgnoreURICase   bool          `json:"ignore_uri_case"`
	StorageTTL      int64         `json:"storage_ttl"`
	Memory          memoryConfig  `json:"memory"`
	VaryQueryParams []string      `json:"vary_query_params"`
	VaryHeaders     []string      `json:"vary_headers"`
	ResponseHeaders headersConfig `json:"response_headers"`
}

type memoryConfig struct {
	DictionaryName string `json:"dictionary_name"`
}

type headersConfig struct {
	Age    bool `json:"age"`
	Status bool `json:"X-Cache-Status"`
	Key    bool `json:"X-Cache-Key"`
}

// Values of the X-Cache-Status header.
const (
	statusBypass  = "Bypass"
	statusMiss    = "Miss"
	statusRefresh = "Refresh"
	statusHit     = "Hit"
)

// memoryKey is the Env.Shared key of the node's memory store.
const memoryKey = "memory"

// maxTTL is 68 years in seconds. Longer lifetimes are cut to it, so that their sums fit in a time.Duration.
const maxTTL = math.MaxInt32

type plugin struct {
	config
	types       []mediaType
	slot        int
	store       store
	flights     *flightGroup
	writes      *writeCounters
	pages       *recentPages
	copies      *copyCounter
	maxEntry    int64
	bypassOnErr bool
	logger      hclog.Logger
}

func build(env pdk.Env, c advancedConfig) (pdk.Phases, error) {
	if c.Strategy == strategyRedis && !c.Redis.IsSet() {
		return pdk.Phases{}, schema.Violate("config.redis", "host, sentinel_nodes or cluster_nodes is required for the redis strategy")
	}

	p := &plugin{config: c.config, bypassOnErr: c.BypassOnErr, logger: env.Logger(), slot: env.Slot()}
	p.CacheTTL = min(p.CacheTTL, maxTTL)
	p.StorageTTL = min(p.StorageTTL, maxTTL)
	for _, s := range c.ContentType {
		// An invalid type matches no response.
		if m, ok := parseMediaType(s); ok {
			p.types = append(p.types, m)
		}
	}

	if !env.Validating() {
		m, _ := env.Shared(memoryKey, func() any { return newMemory(env.CacheSize()) }).(*memory)
		env.Every(sweepInterval, func(context.Context) { m.sweep(time.Now()) })
		p.store = m
		p.flights = m.flights
		p.writes = &m.writes
		p.pages = &m.pages
		p.copies, _ = env.Shared("copies/"+env.PluginID(), func() any { return &copyCounter{pluginID: env.PluginID()} }).(*copyCounter)
		p.maxEntry = m.maxEntryBytes()
		if c.Strategy == strategyRedis {
			var err error
			if p.store, err = openRedis(env, &c.Redis, p.maxEntry); err != nil {
				return pdk.Phases{}, err
			}
		}
	}

	return pdk.Phases{
		Access:       p.access,
		Postponed:    p.postpone,
		Capture:      p.captureResponse,
		HeaderFilter: p.headerFilter,
		BodyFilter:   p.bodyFilter,
		KeepsBody:    true,
		Log:          p.log,
	}, nil
}

// requestState is the per-request state of a miss or bypass. It is pooled.
type requestState struct {
	status  string
	lookup  lookup
	keyText string
	own     ownHeaders
	// credentials are the request's credential headers.
	credentials []pdk.Field
	// staleID is the ID of the address at which a stale response was found, or zero.
	staleID key
	// entry and recorder are set once the response is captured.
	entry    *entry
	recorder *bodyRecorder
	// flight is the flight that this request leads, or nil.
	flight *flight
	// url is set with cache_control. writes is the sum of the write counters before the upstream call.
	url    key
	writes uint32
	// invalidates is set for an unsafe request.
	// freshened is set if the response is a stored one that a 304 has confirmed.
	// superseded is set if the stored response must be dropped unless this one replaces it.
	invalidates, freshened, superseded bool
	// postponed is set if the lookup has yet to happen.
	postponed bool
	// newCookie is set if the upstream's response sets a cookie that the request lacks.
	newCookie bool
	// candidate is set if only cookies keep the response from being shared.
	candidate copyCandidate
}

var statePool = sync.Pool{New: func() any { return new(requestState) }}

func (p *plugin) access(x *pdk.Exchange) error {
	d := p.directivesOf(x)
	if earlier, ok := (*x.Slot(p.slot)).(*requestState); ok {
		return p.lookUpAgain(x, *earlier, &d)
	}
	var l lookup
	bypassed, err := p.locate(x, &d, &l)
	if bypassed || err != nil {
		return err
	}
	return p.lookUp(x, &l, nil, key{}, &d)
}

// postpone keeps the address that the request has before later plugins change it.
func (p *plugin) postpone(x *pdk.Exchange) error {
	d := p.directivesOf(x)
	var l lookup
	bypassed, err := p.locate(x, &d, &l)
	if bypassed || err != nil {
		return err
	}
	w := p.newState(x, statusBypass) // the status remains Bypass if a later plugin responds
	w.postponed = true
	w.lookup = l
	w.credentials = appendCredentials(nil, x) // a later plugin may still verify them
	if p.CacheControl {
		w.url = p.urlOf(x)
	}
	return nil
}

func (p *plugin) directivesOf(x *pdk.Exchange) directives {
	if !p.CacheControl {
		return directives{}
	}
	return parseDirectives(&x.Request.Header)
}

// locate sets the shared address in l, or marks a request that must not use the cache.
func (p *plugin) locate(x *pdk.Exchange, d *directives, l *lookup) (bypassed bool, err error) {
	cacheable := slices.Contains(p.RequestMethod, x.Upstream.Method)
	reason := bypassReason(x, cacheable, d)
	if reason == "" {
		l.body, reason, err = digestBody(x)
		if err != nil {
			return false, err
		}
	}
	if reason == "" {
		l.shared = p.addressOf(x, &l.body)
		return false, nil
	}

	x.Note("bypass: ", reason)
	w := p.newState(x, statusBypass)
	if p.CacheControl && !cacheable && !isSafeMethod(x.Upstream.Method) {
		w.invalidates = true
		w.url = p.urlOf(x)
	}
	return true, nil
}

// lookUpAgain repeats the lookup after a miss, or performs a postponed one. It combines the new address with the
// earlier one instead of replacing it, because a plugin may have removed the part that distinguished two requests.
func (p *plugin) lookUpAgain(x *pdk.Exchange, earlier requestState, d *directives) error {
	bypassed := earlier.status == statusBypass && !earlier.postponed
	if bypassed || x.CallerUnknown() {
		return nil
	}
	if earlier.postponed && !slices.Contains(p.RequestMethod, x.Upstream.Method) {
		x.Note("bypass: a later plugin has changed the method")
		return nil
	}

	p.log(x) // releases the earlier state
	// The host has made later changes to the body a part of the caller.
	l := earlier.lookup
	if id := p.addressOf(x, &l.body).id; id != l.shared.id {
		both := append(x.Text.Reserve(2*len(id)), l.shared.id[:]...)
		l.shared.id = sha256.Sum256(append(both, id[:]...))
	}

	err := p.lookUp(x, &l, earlier.credentials, earlier.url, d)
	if w, ok := (*x.Slot(p.slot)).(*requestState); ok && !earlier.postponed && l == earlier.lookup {
		w.own = earlier.own // later requests will hit this entry at the first lookup, and skip the plugins between the two
	}
	return err
}

// lookUp completes l, and serves the stored response or prepares to store one. earlier are the credentials that the
// request had at an earlier lookup. url is zero unless it is already known.
func (p *plugin) lookUp(x *pdk.Exchange, l *lookup, earlier []pdk.Field, url key, d *directives) error {
	if x.Request.OpensTunnel() { // checked here and not in locate, because a later plugin may add or remove the upgrade headers
		x.Note("bypass: the request is an upgrade")
		p.newState(x, statusBypass)
		return nil
	}

	if p.CacheControl && p.Strategy == strategyRedis && url == (key{}) {
		url = p.urlOf(x) // a hit in memory does not need it
	}
	var space [4]pdk.Field
	credentials := appendCredentials(append(space[:0], earlier...), x)
	l.personal = personalID(x, &l.shared.id, credentials)
	l.visitor = l.isPersonal() && hasOnlyCookies(x, credentials)

	e, variants, err := p.find(x, l, url)
	if errors.Is(err, pdk.ErrOverloaded) && x.Overloaded() != nil {
		return err
	}
	if err != nil {
		p.logError(err)
		if !p.bypassOnErr {
			return x.WithReason(reason.OfCall(err, "")).Fail(502, "the cache is unavailable")
		}
		x.Note("bypass: the cache is unavailable")
		p.newState(x, statusBypass)
		return nil
	}

	status := statusMiss
	if e != nil || (variants != nil && p.CacheControl) {
		status = statusRefresh
	}
	usable := e != nil && p.isFresh(e, d, x)
	switch {
	case usable:
		return p.serveCachedResponse(x, e)
	case d.onlyIfCached:
		if p.ResponseHeaders.Key || wantsDebug(x) {
			x.Response.Header.Set("X-Cache-Key", l.shared.key.text(&x.Text))
		}
		return x.WithReason("only-if-cached, and the response is not cached").AsConfigured().FailWithDefault(504, "", pdk.ErrorText)
	}

	if p.CacheControl && url == (key{}) {
		url = p.urlOf(x)
	}
	err = p.forward(x, l, url, d, e, p.newRevalidation(x, variants, e, d))
	if w, ok := (*x.Slot(p.slot)).(*requestState); ok {
		w.status = status
		w.credentials = append(w.credentials, credentials...)
		w.noteMiss(x)
	}
	return err
}

func (w *requestState) noteMiss(x *pdk.Exchange) {
	switch {
	case w.status == statusRefresh:
		x.Note("refresh: the stored response is stale or another variant")
	case w.lookup.isPersonal():
		x.Note("miss: no response is public, or stored for this request's cookies and credentials; remove those that the upstream ignores")
	default:
		x.Note("miss: no response is stored for this request")
	}
}

// bypassReason returns why a request does not use the cache, or "" if it does.
func bypassReason(x *pdk.Exchange, cacheableMethod bool, d *directives) string {
	switch {
	case !cacheableMethod:
		return "the method is not in request_method"
	case d.noStore || d.noCache:
		return "the request's Cache-Control has no-store or no-cache"
	case x.CallerUnknown():
		return "a plugin admitted the caller without saying who it is"
	}
	return ""
}

// forward lets a request without a fresh response continue to the upstream, unless another request is
// already fetching that response. stale may be nil. r is nil unless stale can be revalidated.
func (p *plugin) forward(x *pdk.Exchange, l *lookup, url key, d *directives, stale *entry, r *revalidation) error {
	var hit *entry
	var own *flight
	writes := p.writes.sum(&l.shared, url)
	mayServeStale := r != nil && isGet(x) && l.body == (key{}) && d.maxAge == unset && d.minFresh == unset
	switch {
	case mayServeStale && r.stale.isWithin(r.stale.staleWhileRevalidate, x.Start):
		r.background = true
		own, _ = p.flights.join(&stale.id, key{})
		if own == nil { // a refresh is running or has just failed
			hit = r.stale
		}
	case r == nil || r.stale.ttl > 0: // a response that is never fresh is of no use to requests that wait
		hit, own = p.awaitConcurrentRequest(x, l, url, d, stale)
	}

	if hit != nil {
		if r != nil {
			x.Release(r.held)
		}
		return p.serveCachedResponse(x, hit)
	}

	w := p.newState(x, statusMiss)
	w.lookup = *l
	w.keyText = l.shared.key.text(&x.Text)
	if stale != nil {
		w.staleID = stale.id
	}
	w.flight = own
	w.url = url
	w.writes = writes
	w.own = slices.Clone(x.Response.Header.Fields())
	if r != nil {
		r.w = w
		x.Cache = r
	}
	return nil
}

// wantsDebug reports whether the client asked for the cache headers that the config disables.
func wantsDebug(x *pdk.Exchange) bool { return x.Request.Header.Has("Kong-Debug") }

// logError logs a store error. It skips an outage of Redis and an exhausted memory budget, which are
// logged elsewhere.
func (p *plugin) logError(err error) {
	if err != nil && !errors.Is(err, redis.ErrPaused) && !errors.Is(err, pdk.ErrOverloaded) {
		p.logger.Error("cache store failed", "error", err)
	}
}

func (p *plugin) newState(x *pdk.Exchange, status string) *requestState {
	w := statePool.Get().(*requestState)
	w.status = status
	*x.Slot(p.slot) = w
	return w
}

// isFresh reports whether a stored response may be served.
func (p *plugin) isFresh(e *entry, d *directives, x *pdk.Exchange) bool {
	age := x.Start.Sub(e.stored)
	if !p.CacheControl {
		return age <= time.Duration(p.CacheTTL)*time.Second
	}
	switch {
	case d.maxAge != unset && age > duration(d.maxAge):
		return false
	case d.minFresh != unset && e.ttl-age < duration(d.minFresh):
		return false
	case age > e.ttl || e.ttl == 0:
		return d.maxStale != unset && !e.mustRevalidate && age-e.ttl <= duration(d.maxStale)
	}
	return true
}

// serveCachedResponse ends the exchange with a stored response. As on a miss, its headers follow those that
// plugins have set.
func (p *plugin) serveCachedResponse(x *pdk.Exchange, e *entry) error {
	if p.Strategy == strategyRedis { // a body loaded from Redis is allocated for this request, so charge it to the memory budget
		if err := x.Retain(len(e.body)); err != nil {
			return err
		}
	}

	h := &x.Response.Header
	for _, f := range e.overwritten {
		h.Del(f.Name)
	}
	addMissing(h, e.header)
	if p.ResponseHeaders.Age || wantsDebug(x) {
		// Clamp the age at 0: a collapsed request can get a response that was stored after the request
		// started.
		h.Set("age", x.Text.Int(int64(max(0, x.Start.Sub(e.stored))/time.Second)))
	}
	if p.ResponseHeaders.Status || wantsDebug(x) {
		h.Set("X-Cache-Status", statusHit)
	}
	if p.ResponseHeaders.Key || wantsDebug(x) {
		h.Set("X-Cache-Key", e.key.text(&x.Text))
	}

	x.Note("hit")
	p.copies.countOther()
	err := x.ExitBody(e.status, "", e.body)
	x.Source = pdk.SourceUpstream
	if p.CacheControl {
		applyConditions(x)
	}
	return err
}
