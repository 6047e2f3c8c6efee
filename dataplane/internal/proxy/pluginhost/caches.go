package pluginhost

import (
	"cmp"
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/shared/base/eviction"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
)

// cacheReporter is shared state that is a cache.
type cacheReporter interface{ CacheStats() eviction.CacheStats }

// cookieWatcher is shared state that knows whether only cookies keep a cache's config from having hits.
type cookieWatcher interface {
	MissesByCookies() (pluginID string, misses bool)
}

// pluginState is shared state with its owner.
type pluginState[T any] struct {
	node  *node
	key   string
	state T
}

// statesOf returns the shared state of all plugins that is a T.
func statesOf[T any](h *Host) (found []pluginState[T]) {
	h.mu.Lock()
	defer h.mu.Unlock()
	for _, n := range h.nodes {
		for key, s := range n.shared {
			if state, ok := s.state.(T); ok {
				found = append(found, pluginState[T]{n, key, state})
			}
		}
	}
	return found
}

type namedCache struct {
	plugin, name string
	eviction.CacheStats
}

// caches returns the statistics of the plugins' caches, and of kong.cache once it is in use.
func (h *Host) caches() (all []namedCache) {
	for _, s := range statesOf[cacheReporter](h) {
		all = append(all, namedCache{s.node.plugin, strings.TrimPrefix(s.key, "tokencache/"), s.state.CacheStats()})
	}
	if stats := kit.CacheStats(h.options.Lua); stats.Bytes > 0 || stats.Evicted > 0 {
		all = append(all, namedCache{"lua", "kong.cache", stats})
	}

	slices.SortFunc(all, func(a, b namedCache) int { return cmp.Or(cmp.Compare(a.plugin, b.plugin), cmp.Compare(a.name, b.name)) })
	return all
}

// CookieMisses returns the sorted IDs of up to limit plugins that only cookies keep from having hits.
func (h *Host) CookieMisses(limit int) (ids []string) {
	for _, s := range statesOf[cookieWatcher](h) {
		if id, misses := s.state.MissesByCookies(); misses {
			ids = append(ids, id)
		}
	}
	slices.Sort(ids)
	return ids[:min(len(ids), limit)]
}

// AppendCacheMetrics appends the metrics of the plugins' caches to b.
func (h *Host) AppendCacheMetrics(b []byte) []byte {
	caches := h.caches()
	if len(caches) == 0 {
		return b
	}

	w := pdk.NewMetricWriter(b)
	writeCaches := func(w *pdk.MetricWriter, value func(namedCache) int64) {
		for _, c := range caches {
			w.Label("plugin", c.plugin).Label("cache", c.name).Int(value(c))
		}
	}

	w.Family("sluice_dataplane_cache_used_bytes", "gauge", "Size of a cache's entries.")
	writeCaches(w, func(c namedCache) int64 { return c.Bytes })

	w.Family("sluice_dataplane_cache_evictions_total", "counter", "Entries that a full cache dropped before they expired.")
	writeCaches(w, func(c namedCache) int64 { return c.Evicted })

	w.Family("sluice_dataplane_cache_reloads_total", "counter", "Recently evicted entries that were needed again before their expiry.")
	writeCaches(w, func(c namedCache) int64 { return c.Reloaded })

	used, limit := h.tokenPool.Usage()
	w.Family("sluice_dataplane_auth_cache_used_bytes", "gauge", "Bytes that caches have borrowed from auth_cache_size.").Int(used)
	w.Family("sluice_dataplane_auth_cache_limit_bytes", "gauge", "auth_cache_size, or less under memory pressure.").Int(limit)
	return w.Bytes()
}
