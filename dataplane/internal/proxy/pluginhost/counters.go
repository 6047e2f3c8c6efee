package pluginhost

import (
	"maps"
	"slices"

	"github.com/sluice-gateway/sluice/shared/base/eviction"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
	"github.com/sluice-gateway/sluice/shared/ratelimit/lease"
)

var (
	_ counter.Host       = (*Env)(nil)
	_ counter.HeaderHost = (*Env)(nil)
	_ counter.LeaseHost  = (*Env)(nil)
	_ counter.QuotaHost  = (*Env)(nil)
)

// SetLimiter implements counter.QuotaHost.
func (e *Env) SetLimiter(l *counter.Limiter) { e.limiter = l }

// Limiter returns nil unless the config is a rate limiter.
func (e *Env) Limiter() *counter.Limiter { return e.limiter }

// LastQuotaReset implements counter.QuotaHost.
func (e *Env) LastQuotaReset(consumerID string) string {
	if e.host.options.LastQuotaReset == nil {
		return ""
	}
	return e.host.options.LastQuotaReset(consumerID)
}

// NewLeases implements counter.LeaseHost.
func (e *Env) NewLeases(name string, capacity *eviction.Capacity) *lease.Table {
	if e.host.options.Leases == nil {
		return lease.New(e.Control(), capacity)
	}
	return e.host.options.Leases.NewPluginTable(e.plugin, name, e.Control(), capacity)
}

// LocalCounts implements counter.LeaseHost.
func (e *Env) LocalCounts(name string) *lease.LocalCounts {
	if e.host.options.Leases == nil {
		return nil
	}
	return e.host.options.Leases.LocalCounts(e.plugin, name)
}

// CounterScope implements counter.Host.
func (e *Env) CounterScope() (workspaceID, consumerGroupID string) {
	return e.scope.WorkspaceID, e.scope.ConsumerGroupID
}

// CounterCapacity implements counter.Host.
func (e *Env) CounterCapacity() *eviction.Capacity {
	h := e.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.capacities[e.plugin] == nil {
		h.capacities[e.plugin] = &eviction.Capacity{Max: h.options.MaxRateLimitKeys}
	}
	return h.capacities[e.plugin]
}

// AppendEvictionMetrics appends the Prometheus metric that counts evicted rate limit keys to b.
func (h *Host) AppendEvictionMetrics(b []byte) []byte {
	h.mu.Lock()
	defer h.mu.Unlock()

	w := pdk.NewMetricWriter(b)
	w.OptionalFamily("sluice_dataplane_rate_limiting_evictions_total", "counter", "Rate limit keys dropped early because rate_limiting_max_keys was reached.")
	for _, plugin := range slices.Sorted(maps.Keys(h.capacities)) {
		w.Label("plugin", plugin).Int(h.capacities[plugin].Evicted.Load())
	}
	return w.Bytes()
}
