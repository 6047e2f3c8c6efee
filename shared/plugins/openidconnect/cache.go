package openidconnect

import (
	"crypto/sha256"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"sync/atomic"

	"golang.org/x/sync/singleflight"

	"github.com/sluice-gateway/sluice/shared/pdk/redis"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
	"github.com/sluice-gateway/sluice/shared/pdk/tokencache"
	"github.com/sluice-gateway/sluice/shared/pdk/websession"
	"github.com/sluice-gateway/sluice/shared/plugins/openidconnect/internal/idp"
)

// identityCache is shared by all configs on a node.
type identityCache struct {
	*tokencache.Cache[cacheEntry]
	loads singleflight.Group
	// errorLogs counts the errors logged in the Unix second errorLogSecond.
	errorLogSecond, errorLogs atomic.Int64
}

// cacheEntry is an identity or a rejection.
type cacheEntry struct {
	id    *identity
	err   error
	until int64 // expiry time of the entry, in Unix seconds
}

// cachedIdentity returns the identity cached under kind and key, calling load on a miss. Concurrent
// misses share one load.
func (r *request) cachedIdentity(kind, key string, load func() (*identity, error)) (*identity, error) {
	scope := r.baseScope.With(kind).With(r.x.Workspace) + tokencache.Scope(r.client)
	for _, name := range r.calls.copiedHeaders {
		scope = scope.With(r.valueAtLocation("header", name))
	}
	for _, name := range r.calls.copiedArgs {
		scope = scope.With(r.argument(name))
	}
	return r.cachedIdentityInScope(scope, key, false, load)
}

// cachedIdentityInScope is like cachedIdentity. With singleUse, requests share a load whatever their hops.
func (r *request) cachedIdentityInScope(scope tokencache.Scope, key string, singleUse bool, load func() (*identity, error)) (*identity, error) {
	old, found := r.cache.Get(scope, key)
	if !found || old.id != nil && !r.isStillTrusted(old.id) {
		old = cacheEntry{}
	}
	if r.now < old.until {
		return old.id, old.err
	}
	hops := ""
	if !singleUse {
		hops = relay.OriginOf(r.x).SharingKey()
	}
	v, err, _ := r.cache.loads.Do(strconv.FormatUint(uint64(scope), 36)+" "+hops+" "+key, func() (any, error) {
		if e, _ := r.cache.Get(scope, key); e.id != nil && r.now < e.until && r.isStillTrusted(e.id) {
			return e.id, nil // another load has just finished
		}
		id, err := load()
		switch {
		case err == nil && r.now < id.freshUntil:
			r.cache.Put(scope, key, cacheEntry{id: id, until: id.freshUntil}, id.size())
		case errors.Is(err, relay.ErrLoop): // a client can provoke it, so it must not extend an old result
		case isOutage(err) && old.id != nil && r.now < old.until+int64(r.CacheTTLResurrect):
			return old.id, nil
		case err != nil && !isOutage(err) && (found || r.CacheTTLNeg > 0):
			r.cache.Put(scope, key, cacheEntry{err: err, until: r.now + int64(r.CacheTTLNeg)}, len(err.Error()))
		}
		return id, err
	})
	id, _ := v.(*identity)
	return id, err
}

// isStillTrusted reports whether the provider, signing keys and token of a cached identity are all still
// valid.
func (r *request) isStillTrusted(id *identity) bool {
	if id.provider != r.provider || id.gatewayToken != nil && r.gatewayToken(id.Access) != id.gatewayToken {
		return false
	}
	for _, key := range [...]*idp.Key{id.accessKey, id.idKey} {
		if key != nil && !r.provider.Trusts(r.x.Start, key) {
			return false
		}
	}
	return !r.records.hasMarker(r.x, id.revocationKey)
}

// cacheExpiry returns the Unix time until which a response about a token may be cached. expires is 0 if
// unknown.
func (r *request) cacheExpiry(enabled bool, expires int64) int64 {
	if !enabled {
		return 0
	}
	ttl := int64(max(r.CacheTTL, r.CacheTTLMin))
	if expires != 0 {
		ttl = expires - r.now
	}
	if r.CacheTTLMax > 0 {
		ttl = min(ttl, int64(r.CacheTTLMax))
	}
	return r.now + ttl
}

// digest hashes strings that must not be stored in plain text.
func digest(parts ...string) string {
	h := sha256.New()
	for _, part := range parts {
		h.Write(binary.AppendUvarint(nil, uint64(len(part))))
		h.Write([]byte(part))
	}
	return base64.RawURLEncoding.EncodeToString(h.Sum(nil))
}

type introspectionResult struct {
	Body  string `json:"body"`
	Until int64  `json:"until"`
}

// clusterEntry refers to an introspection response cached in Redis. The response is encrypted with a
// key derived from the token and the client secret. A nil *clusterEntry and a Redis failure both act as
// a cache miss.
type clusterEntry struct {
	client *redis.Client
	key    string
	cipher *websession.Cipher
}

func (r *request) sharedIntrospection(c *idp.Call) *clusterEntry {
	if r.clusterCache == nil {
		return nil
	}
	secret := digest(r.x.Workspace, r.Issuer, r.Introspection, r.CacheTokensSalt, c.Client.ID, c.Client.Secret,
		c.Args.Encode(), url.Values(c.Header).Encode(), fmt.Sprint(r.CacheTTL, r.CacheTTLMin, r.CacheTTLMax))
	cipher, err := websession.NewCipher(secret)
	if err != nil {
		return nil
	}
	return &clusterEntry{r.clusterCache, "oidc:introspection:" + digest(secret), cipher}
}

func (e *clusterEntry) load(now int64) (result introspectionResult, found bool) {
	if e == nil {
		return result, false
	}
	ctx, stop := e.client.Context()
	defer stop()
	found = e.cipher.OpenJSON(e.client.Get(ctx, e.key).Val(), e.key, &result)
	return result, found && now < result.Until
}

func (e *clusterEntry) store(result introspectionResult, now int64) {
	if e == nil || result.Until <= now {
		return
	}
	ctx, stop := e.client.Context()
	defer stop()
	e.client.Set(ctx, e.key, e.cipher.SealJSON(result, e.key), idp.Seconds(float64(result.Until-now)))
}
