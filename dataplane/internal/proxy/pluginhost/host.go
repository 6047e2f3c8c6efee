// Package pluginhost provides the environment of plugins on a data plane: state that outlives a config,
// slots, timers and loggers. It manages the lifetime of that state and of background work. It does not
// decide which plugins run.
package pluginhost

import (
	"cmp"
	"context"
	"crypto/x509"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/base/eviction"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/ratelimit/lease"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/secrets/tokencache"
)

// UnusedStateTTL is how long shared state is kept after its last config is dropped.
const UnusedStateTTL = time.Minute

// finishTimeout is less than the time that lifecycle.Group gives an actor after the grace period.
const finishTimeout = 1500 * time.Millisecond

// Options configures a Host.
type Options struct {
	// NodeID is the node's UUID.
	NodeID string
	// CacheSize is the value of pdk.Node.CacheSize, in bytes; 0 means pdk.DefaultCacheSize.
	CacheSize int64
	// AuthCacheSize is the size of the pool that token caches borrow from, in bytes.
	AuthCacheSize int64
	// Limits has the settings that size the state of single plugins, by name. A missing one or 0 means the plugin's default.
	Limits map[string]int
	// MaxRateLimitKeys limits the number of keys in each table of rate limit counters; 0 means
	// eviction.DefaultMax.
	MaxRateLimitKeys int
	// TrustedRoots is the value of pdk.Node.TrustedRoots.
	TrustedRoots *x509.CertPool
	// AlwaysVerify makes plugins verify the certificates of servers whatever their configs say.
	AlwaysVerify bool
	// BodyBuffer is the value of pdk.Node.BodyBuffer, in bytes; 0 means pdk.DefaultBodyBuffer.
	BodyBuffer int64
	// OwnFile reports whether a path leads to one of the gateway's own files, which plugins must not write. It may be nil.
	OwnFile func(path string) bool
	// Control returns a plugin's client for the control plane. It may be nil.
	Control func(plugin string) pdk.Control
	// Leases keeps cluster counters and local ones across restarts. It may be nil.
	Leases *lease.Node
	// LastQuotaReset returns the ID of a consumer's last quota reset, or "". It may be nil.
	LastQuotaReset func(consumerID string) string
	// Lua runs user-supplied Lua code; nil means a pool with the defaults.
	Lua *lua.Pool
	// Logger may be nil, which disables logging.
	Logger hclog.Logger
}

// Host builds plugin configs and owns their shared state. It is safe for concurrent use.
type Host struct {
	options   Options
	log       hclog.Logger
	tokenPool *tokencache.Pool
	// workspaces returns the current configuration of each workspace. It is nil until SetWorkspaces is
	// called.
	workspaces func() map[string]pdk.View

	shortages     shortageWatch
	underPressure atomic.Bool

	mu         sync.Mutex
	nodes      map[string]*node
	slots      map[slotKey]int
	capacities map[string]*eviction.Capacity // by plugin
	generation *Generation                   // of the active plan
	replaced   []*Generation                 // the earlier ones that may have requests, oldest first
	draining   []*drainingConfig
	closing    bool
	work       sync.WaitGroup
	ctx        context.Context //nolint:containedctx // bounds background work, ended by Close
	stop       context.CancelFunc
}

// New returns a Host. Call Close to stop its background work.
func New(o Options) *Host {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.CacheSize == 0 {
		o.CacheSize = pdk.DefaultCacheSize
	}
	if o.BodyBuffer == 0 {
		o.BodyBuffer = pdk.DefaultBodyBuffer
	}

	if o.Lua == nil {
		pool, err := kit.NewPool(kit.Options{NodeID: o.NodeID, Logger: o.Logger})
		if err != nil {
			panic(err) // the default options fail only with an incompatible interpreter
		}
		o.Lua = pool
	}

	h := &Host{options: o, log: o.Logger, nodes: map[string]*node{}, slots: map[slotKey]int{}, capacities: map[string]*eviction.Capacity{}}
	h.generation = new(Generation)
	h.tokenPool = tokencache.NewPool(o.AuthCacheSize)
	h.ctx, h.stop = context.WithCancel(context.Background())
	h.work.Go(h.runSweeper)
	return h
}

// Run waits until ctx is done. It then stops the background work, and gives it finishTimeout for its last
// calls to the control plane, such as to return leases.
func (h *Host) Run(ctx context.Context) error {
	<-ctx.Done()
	wait, finished := context.WithTimeout(context.WithoutCancel(ctx), finishTimeout)
	go func() { // Close waits for the same work
		defer finished()
		h.stopWork()
	}()
	<-wait.Done()
	return nil
}

func (h *Host) stopWork() {
	h.mu.Lock()
	h.closing = true
	h.mu.Unlock()
	h.stop()
	h.work.Wait()
}

// Close stops all background work and closes all shared state.
func (h *Host) Close() error {
	h.stopWork()
	h.mu.Lock()
	var last []*sharedState
	for _, n := range h.nodes {
		for key := range n.shared {
			last = append(last, n.removeLocked(key))
		}
	}
	h.mu.Unlock()
	// Close concurrently, because flushing queued data can be slow.
	errs := make([]error, len(last))
	var closing sync.WaitGroup
	for i, s := range last {
		closing.Go(func() { errs[i] = s.close() })
	}
	closing.Wait()
	return errors.Join(errs...)
}

// Build builds one config of a plugin.
func (h *Host) Build(p *pdk.Plugin, scope Scope, config json.RawMessage) (phases pdk.Phases, env *Env, err error) {
	env = &Env{node: h.node(cmp.Or(p.Traits.CloneOf, p.Name)), name: p.Name, scope: scope}
	h.mu.Lock()
	env.firstGeneration = h.generation.number + 1
	h.mu.Unlock()

	env.noteQueueConfig(config)
	env.hideSecrets(p.Schema, config)
	env.ctx, env.stop = context.WithCancel(h.ctx)

	defer func() {
		if r := recover(); r != nil {
			err = fmt.Errorf("plugin %s panicked during initialization: %v", p.Name, r)
		}
		if err != nil {
			env.Drop()
			env = nil
		}
	}()

	if h.options.AlwaysVerify && p.Schema != nil {
		if config, err = withVerification(p.Schema, config); err != nil {
			return phases, env, fmt.Errorf("decode config: %w", err)
		}
	}
	phases, err = p.Instantiate(env, config)
	return phases, env, err
}

// Command passes a control plane command to a plugin and returns its result.
func (h *Host) Command(ctx context.Context, p *pdk.Plugin, name string, arguments json.RawMessage) (any, error) {
	if p.Command == nil {
		return nil, fmt.Errorf("plugin %s does not accept commands", p.Name)
	}
	return p.Command(ctx, h.node(p.Name), name, arguments)
}

// Metrics appends a plugin's metrics for this node to b.
func (h *Host) Metrics(p *pdk.Plugin, b []byte) []byte {
	if p.Metrics == nil {
		return b
	}
	return p.Metrics(h.node(p.Name), b)
}

func (h *Host) node(plugin string) *node {
	h.mu.Lock()
	defer h.mu.Unlock()
	n, ok := h.nodes[plugin]
	if !ok {
		n = &node{host: h, plugin: plugin, log: h.log.Named(plugin), shared: map[string]*sharedState{}}
		h.nodes[plugin] = n
	}
	return n
}

// runSweeper periodically drops the state of deleted entities, and state that has been unused for
// UnusedStateTTL. It also looks for shortages.
func (h *Host) runSweeper() {
	ticker := time.NewTicker(UnusedStateTTL / 4)
	defer ticker.Stop()
	for {
		select {
		case <-h.ctx.Done():
			return
		case now := <-ticker.C:
			h.pruneSharedState()
			h.releaseDrained(now)
			h.dropUnusedState(now)
			h.shortages.update(h.readLosses(), h.underPressure.Load())
		}
	}
}

func (h *Host) dropUnusedState(now time.Time) {
	type expired struct {
		n   *node
		key string
		*sharedState
	}

	var unused []expired
	h.mu.Lock()
	for _, n := range h.nodes {
		for key, s := range n.shared {
			if s.users == 0 && now.Sub(s.unusedSince) > UnusedStateTTL {
				removed := n.removeLocked(key)
				unused = append(unused, expired{n, key, removed})
			}
		}
	}
	h.mu.Unlock()

	for _, s := range unused {
		if err := s.close(); err != nil {
			s.n.log.Warn("close plugin state", "key", s.key, "error", err)
		}
		h.mu.Lock()
		s.n.retainCountsLocked(s.sharedState)
		h.mu.Unlock()
	}
}
