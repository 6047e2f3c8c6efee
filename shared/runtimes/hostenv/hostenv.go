// Package hostenv has the parts of a plugin's environment for a host that serves no traffic or has no control plane.
package hostenv

import (
	"context"
	"crypto/x509"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
)

// Validating returns the [pdk.Env] that the control plane uses to check whether a config can be built.
// It stores no state and starts no goroutines, and is safe for concurrent use. A nil logger discards
// messages. luaPool compiles Lua code; if it is nil, the default of the untrusted_lua setting applies.
func Validating(logger hclog.Logger, luaPool *lua.Pool) pdk.Env {
	if logger == nil {
		logger = hclog.NewNullLogger()
	}
	if luaPool == nil {
		luaPool = defaultLuaPool()
	}
	return validatingEnv{logger, luaPool}
}

// defaultLuaPool returns a process-wide Lua pool, which only compiles code.
var defaultLuaPool = sync.OnceValue(func() *lua.Pool {
	p, err := lua.NewPool(lua.Options{Machines: 1})
	if err != nil {
		panic(err) // only an incompatible interpreter version can cause this
	}
	return p
})

type validatingEnv struct {
	logger  hclog.Logger
	luaPool *lua.Pool
}

func (e validatingEnv) ID() string                             { return "" }
func (e validatingEnv) Logger() hclog.Logger                   { return e.logger }
func (e validatingEnv) CacheSize() int64                       { return pdk.DefaultCacheSize }
func (e validatingEnv) TrustedRoots() *x509.CertPool           { return nil }
func (e validatingEnv) BodyBuffer() int64                      { return pdk.DefaultBodyBuffer }
func (e validatingEnv) Shared(_ string, create func() any) any { return create() }
func (e validatingEnv) Runtime() pdk.Runtime                   { return e.luaPool }
func (e validatingEnv) Each(func(key string, state any))       {}

func (e validatingEnv) PluginID() string                             { return "" }
func (e validatingEnv) Scope() (routeID, serviceID, consumer string) { return "", "", "" }
func (e validatingEnv) Control() pdk.Control                         { return NoControl{} }
func (e validatingEnv) Slot() int                                    { return 0 }
func (e validatingEnv) Go(func(ctx context.Context))                 {}

func (e validatingEnv) Every(time.Duration, func(ctx context.Context)) {}
func (e validatingEnv) Validating() bool                               { return true }
func (e validatingEnv) LogOnly() bool                                  { return false }
func (e validatingEnv) SharedCounters() string                         { return "" }
func (e validatingEnv) Redact(message string) string                   { return message }

// NoControl is the [pdk.Control] of a host without a control plane. Every call fails with
// [pdk.ErrControlPlaneUnreachable].
type NoControl struct{}

// Write implements [pdk.Control].
func (NoControl) Write(context.Context, ...pdk.EntityWrite) error {
	return pdk.ErrControlPlaneUnreachable
}

// Lease implements [pdk.Control].
func (NoControl) Lease(context.Context, []pdk.LeaseRequest, []pdk.LeaseGrant) error {
	return pdk.ErrControlPlaneUnreachable
}

// CloneName returns the name of the clone that a config belongs to, or "" for a config of any other plugin.
func CloneName(env pdk.Env) string {
	if e, ok := env.(interface{ CloneName() string }); ok {
		return e.CloneName()
	}
	return ""
}
