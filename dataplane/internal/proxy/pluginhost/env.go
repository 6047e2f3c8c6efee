package pluginhost

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/sink"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
	"github.com/sluice-gateway/sluice/shared/runtimes/hostenv"
	"github.com/sluice-gateway/sluice/shared/secrets/mask"
)

// Scope identifies the entities that a plugin config is attached to.
type Scope struct {
	PluginID                       string
	RouteID, ServiceID, ConsumerID string
	// SharedCounters is the config's counter_scope.
	SharedCounters string
	LogOnly        bool
	// ConsumerGroupID is the config's consumer group. WorkspaceID is its workspace, or "" for the
	// default one.
	ConsumerGroupID, WorkspaceID string
}

// Env is the pdk.Env of one config.
type Env struct {
	// node is that of the original for the config of a clone, so that both have one set of caches, queues and commands.
	*node
	// name is the config's own name for its plugin.
	name  string
	scope Scope
	ctx   context.Context //nolint:containedctx // the config's lifetime
	stop  context.CancelFunc

	// secrets returns the secret values of the config. logger keeps them out of the log.
	secrets func() mask.Secrets
	logger  hclog.Logger

	usesLua atomic.Bool
	limiter *counter.Limiter // set during Build
	slots   []slotPair       // likewise

	// hasQueue is set if the config's shared state includes a log queue. streams then counts the open streams that use it.
	hasQueue atomic.Bool
	streams  atomic.Int64
	// firstGeneration is the number of the first Generation with the config.
	firstGeneration int

	mu      sync.Mutex
	dropped bool
	used    []*sharedState
}

var _ interface {
	pdk.Env
	pdk.WorkspacesEnv
	sink.GRPCHost
} = (*Env)(nil)

// Runtime implements pdk.Node.
func (e *Env) Runtime() pdk.Runtime {
	e.usesLua.Store(true)
	return e.node.Runtime()
}

// UsesLua reports whether the plugin has called Runtime, as those do that run Lua code or use a plugin server.
func (e *Env) UsesLua() bool { return e.usesLua.Load() }

// PluginID implements pdk.Env.
func (e *Env) PluginID() string { return e.scope.PluginID }

// CloneName implements hostenv.CloneName.
func (e *Env) CloneName() string {
	if e.name == e.plugin {
		return ""
	}
	return e.name
}

// SharedCounters implements pdk.Env.
func (e *Env) SharedCounters() string { return e.scope.SharedCounters }

// LogOnly implements pdk.Env.
func (e *Env) LogOnly() bool { return e.scope.LogOnly }

// Scope implements pdk.Env.
func (e *Env) Scope() (routeID, serviceID, consumerID string) {
	return e.scope.RouteID, e.scope.ServiceID, e.scope.ConsumerID
}

// Validating implements pdk.Env.
func (e *Env) Validating() bool { return false }

// Shared implements pdk.Node. The state lives at least as long as the config.
func (e *Env) Shared(key string, create func() any) any {
	s := e.getOrCreateShared(key, create, 1)
	if _, ok := s.state.(countReporter); ok {
		e.hasQueue.Store(true)
	}

	e.mu.Lock()
	defer e.mu.Unlock()
	e.used = append(e.used, s)
	return s.state
}

// Control implements pdk.Env.
func (e *Env) Control() pdk.Control {
	if e.host.options.Control == nil {
		return hostenv.NoControl{}
	}
	return e.host.options.Control(e.plugin)
}

// Go implements pdk.Env.
func (e *Env) Go(fn func(ctx context.Context)) {
	h := e.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.closing {
		return
	}
	h.work.Go(func() {
		defer func() {
			if r := recover(); r != nil {
				e.logger.Error("background work panicked", "plugin_id", e.scope.PluginID, "panic", fmt.Sprint(r))
			}
		}()
		fn(e.ctx)
	})
}

// Every implements pdk.Env.
func (e *Env) Every(interval time.Duration, fn func(ctx context.Context)) {
	e.Go(func(ctx context.Context) {
		ticker := time.NewTicker(interval)
		defer ticker.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-ticker.C:
				fn(ctx)
			}
		}
	})
}

// Drop stops the config's background work and releases its shared state. If that includes a log queue, it is
// released only after the requests that use the config have ended.
func (e *Env) Drop() {
	e.stop()
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.dropped {
		return
	}
	e.dropped = true

	h := e.host
	h.mu.Lock()
	defer h.mu.Unlock()
	if e.hasQueue.Load() {
		h.draining = append(h.draining, &drainingConfig{env: e, used: e.used, end: h.generation.number, usedAt: time.Now()})
		return
	}
	releaseLocked(e.used, time.Now())
}
