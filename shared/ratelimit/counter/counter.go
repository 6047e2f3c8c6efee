// Package counter is the counter engine of the rate limiting plugins. It owns fixed, sliding
// and calendar windows and the stores that count in them: node memory, Redis, and leases from
// the control plane. Counters of different workspaces never mix. It does not decide what a
// request costs or what happens to one that is denied.
package counter

import (
	"cmp"
	"context"
	"time"

	"github.com/sluice-gateway/sluice/shared/base/eviction"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/protocols/redis"
	"github.com/sluice-gateway/sluice/shared/ratelimit/lease"
	"github.com/sluice-gateway/sluice/shared/runtimes/hostenv"
)

// Strategy names, as used in configs.
const (
	Local   = "local"
	Cluster = "cluster"
	Redis   = "redis"
)

// Store counts usage. It is safe for concurrent use and keeps no reference to a Usage. Only a
// Redis store with FailClosed returns errors, and it has logged them.
type Store interface {
	// Take counts one request in all windows, or sets Denied when one of them is exhausted. A
	// denied request is counted only with Penalty.
	Take(u *Usage) error
	// Read fills in the usage of all windows without counting.
	Read(u *Usage) error
	// Add counts each window's Amount, regardless of its limit. It does not wait for the network.
	Add(u *Usage)
}

// Host is the additional interface that a pdk.Env implements on a data plane.
type Host interface {
	// CounterScope returns the IDs of the config's workspace ("" for the default one) and
	// consumer group ("" for none).
	CounterScope() (workspaceID, consumerGroupID string)
	// CounterCapacity returns the capacity of the plugin's tables.
	CounterCapacity() *eviction.Capacity
}

// LeaseHost is the additional interface of a pdk.Env whose node keeps its counts across restarts.
type LeaseHost interface {
	// NewLeases returns the plugin's table of cluster counters with the given name. It is called from
	// the create function of pdk.Env.Shared.
	NewLeases(name string, capacity *eviction.Capacity) *lease.Table
	// LocalCounts returns the saved counts of the plugin's table of local counters with the given name, or nil.
	LocalCounts(name string) *lease.LocalCounts
}

// Options configures Open.
type Options struct {
	// Strategy is Local, Cluster or Redis; "" means Local.
	Strategy string
	// Namespace groups the configs that share counters. The default is the plugin's ID.
	Namespace string
	// SyncRate is the maximum age of a node's cached copy of shared counts.
	SyncRate time.Duration
	// AnyAmount makes the Cluster strategy count fractions and negative amounts in limits that are made for
	// whole requests, as the other strategies always do. It takes a second counter for each limit.
	AnyAmount bool

	// Redis is the server for the Redis strategy, and RedisPrefix is the prefix of its keys.
	Redis       *redis.Config
	RedisPrefix string
	// KongKeys counts like Kong's open-source plugins: configs with the same route and service share
	// counters by default. In Redis it uses Kong's key names, so that both gateways share counters. Those
	// ignore Namespace, and omit the identifier type prefix.
	KongKeys bool
	// FailClosed makes the store return Redis's errors. By default, the node decides by its own counts while
	// Redis fails, and sends them later.
	FailClosed bool
	// MaxDrift is the fraction of a limit that a Redis store admits before it synchronizes early.
	MaxDrift float64
}

// Open returns the store of a plugin config, or nil when env is only validating. Counts survive
// changes of the config.
func Open(env pdk.Env, o Options) Store {
	if env.Validating() {
		return nil
	}

	workspace := ""
	capacity := new(eviction.Capacity)
	if h, ok := env.(Host); ok {
		id, group := h.CounterScope()
		if id != "" {
			workspace = "ws:" + id + ":"
		}
		if shared := sharedCounters(env); shared != "" && !o.KongKeys {
			_, _, consumer := env.Scope()
			o.Namespace = cmp.Or(o.Namespace, shared+consumer+group)
		}
		capacity = h.CounterCapacity()
	}

	if clone := hostenv.CloneName(env); clone != "" {
		o.separate(env, "clone-"+clone)
	}
	if env.LogOnly() {
		o.separate(env, "log-only")
	}

	name := env.PluginID() // unique across workspaces
	if o.Namespace != "" {
		name = workspace + "ns:" + shortHash(o.Namespace)
	}
	byScope := o.KongKeys && o.Namespace == ""

	switch o.Strategy {
	case Cluster:
		leases, _ := env.Shared("leases/"+name, func() any { return newLeases(env, name, capacity) }).(*lease.Table)
		if byScope {
			// The counters are named after the plugin's ID, as on older nodes and in stored counts. The
			// control plane adds up those of a scope.
			leases.SetGroup(name+":", workspace+scopeKey(env))
		}
		env.Go(leases.Run)
		return &clusterStore{leases: leases, prefix: name + ":", maxAge: o.SyncRate, anyAmount: o.AnyAmount}
	case Redis:
		server, _ := pdk.SharedKey(o.Redis) // if this fails, redis.Shared fails in the same way below
		prefix := redisPrefix(env, &o, workspace, name)
		remote := openRedis(env, &o, server, prefix)
		if o.FailClosed && o.SyncRate == 0 {
			return remote // the node's own counts would never be used
		}
		// Configs share the node's counts if they share those in Redis.
		if o.KongKeys || o.Namespace != "" {
			name = prefix + "/" + server
		}
		return openBuffered(env, &o, openTable(env, name, capacity), remote)
	}

	if byScope {
		name = workspace + scopeKey(env)
	}
	env.Every(sweepInterval, func(context.Context) { warnOfLostQuotas(env, capacity) })
	return localStore{openSavedTable(env, name, capacity)}
}

func warnOfLostQuotas(env pdk.Env, capacity *eviction.Capacity) {
	if capacity.LongEvictedAt.Swap(0) != 0 {
		env.Logger().Warn("counts of windows of a day or more were dropped; raise rate_limiting_max_keys")
	}
}

func newLeases(env pdk.Env, name string, capacity *eviction.Capacity) *lease.Table {
	if h, ok := env.(LeaseHost); ok {
		return h.NewLeases(name, capacity)
	}
	return lease.New(env.Control(), capacity)
}

// separate gives the configs of a class counters of their own. For example, log-only configs must not use up the quota
// of one that enforces.
func (o *Options) separate(env pdk.Env, class string) {
	own := env.PluginID()
	if o.KongKeys {
		own = scopeKey(env)
	}
	o.Namespace = class + "\x00" + cmp.Or(o.Namespace, own)
	o.RedisPrefix += "-" + class
}

func redisPrefix(env pdk.Env, o *Options, workspace, name string) string {
	if !o.KongKeys {
		return o.RedisPrefix + ":" + name + ":"
	}
	route, service, _ := env.Scope()
	ownRoute := route != "" && sharedCounters(env) == ""
	if ownRoute || service != "" {
		workspace = "" // route and service IDs are unique across workspaces, unlike a counter_scope
	}
	return o.RedisPrefix + ":" + workspace + scopeKey(env)
}

// scopeKey identifies the route and the service that a config is attached to, not those of a request.
func scopeKey(env pdk.Env) string {
	const noID = "00000000-0000-0000-0000-000000000000"
	route, service, _ := env.Scope()
	return cmp.Or(sharedCounters(env), route, noID) + ":" + cmp.Or(service, noID) + ":"
}

// sharedCounters returns the counter_scope of a config on a route, or "".
func sharedCounters(env pdk.Env) string {
	if route, _, _ := env.Scope(); route != "" {
		return env.SharedCounters()
	}
	return ""
}

func openTable(env pdk.Env, name string, capacity *eviction.Capacity) *table {
	t, _ := env.Shared("counters/"+name, func() any { return newTable(capacity) }).(*table)
	env.Every(sweepInterval, func(context.Context) { t.sweep(time.Now().Unix()) })
	return t
}
