// Package ops implements the PDK operations that do not depend on a plugin's language, such as
// kong.request.get_header, along with phases and nginx variables. It imports none of the three
// plugin runtimes.
//
// Each operation is written once, against a Frame that holds its arguments and results. Lua
// implements Frame on its stack. Plugin servers use a Caller, which implements it on Go values.
package ops

import (
	"cmp"
	"errors"
	"net/netip"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/hostenv"
)

// Scope is the plugin config that an operation runs for.
type Scope struct {
	// Plugin is the plugin's name, and ID is the ID of the config.
	Plugin, ID string
	// IsUploaded is set for a plugin of custom_plugins.
	IsUploaded bool

	env pdk.Env // nil outside a config
}

// ScopeOf returns the scope of the config that env belongs to.
func ScopeOf(env pdk.Env, plugin string) *Scope {
	return &Scope{Plugin: cmp.Or(hostenv.CloneName(env), plugin), ID: env.PluginID(), env: env}
}

// Redact returns the text of err without the secrets of the config.
func (s *Scope) Redact(err error) string {
	if s.env == nil {
		return err.Error()
	}
	return s.env.Redact(err.Error())
}

// Node describes the process that operations run in.
type Node struct {
	// ID is the node's UUID.
	ID string
	// ClusterID returns the ID that all nodes share. If it is nil, ID is used.
	ClusterID func() string
	// Trusted reports whether an address is in trusted_ips; nil trusts none.
	Trusted func(netip.Addr) bool
	// Vault resolves a {vault://...} reference and may block; nil resolves none.
	Vault func(reference string) (string, error)
	// Statistics returns the connection and request counters of the proxy by their names in Kong's /status.
	// It may be nil.
	Statistics func() map[string]int64
	// Logger receives what plugins log. It is required.
	Logger hclog.Logger
}

// ErrNoFunction is returned for a name that is not in the PDK.
var ErrNoFunction = errors.New("unknown function")

// Host owns the state that the runtimes of a node share. kong.ctx.shared and ngx.ctx can hold any
// Lua value, so they live in a Lua VM. It is safe for concurrent use with different exchanges.
type Host interface {
	// Node describes the process.
	Node() *Node
	// Call runs a function that is not in this package, such as kong.ctx.shared.get. See
	// Caller.Call for its arguments and results.
	Call(x *pdk.Exchange, scope *Scope, phase Phase, name string, args []any) (results []any, ended bool, err error)
	// Shared returns a member of kong.ctx.shared as text.
	Shared(x *pdk.Exchange, name string) (string, bool)
	// SetShared sets a member of kong.ctx.shared; nil removes it.
	SetShared(x *pdk.Exchange, name string, value *string) error
	// Share gives later, a detached copy of x, access to the shared state of x.
	Share(later, x *pdk.Exchange)
}

// HostOf returns the host of a node, or nil where configs are only validated.
func HostOf(node pdk.Node) Host {
	h, _ := node.Runtime().Host().(Host)
	return h
}

// anyPhase excludes only the contexts without a request, such as timers.
const anyPhase = ^Phase(0)

// Function is one operation.
type Function func(c *Call)

type library = map[string]Function

// Functions returns all operations by their path below "kong.", such as request.get_header.
func Functions() map[string]Function {
	all := map[string]Function{}
	for path, functions := range map[string]library{
		"client":           restrictToPhases(anyPhase, clientFunctions()),
		"client.tls":       restrictToPhases(anyPhase, tlsFunctions()),
		"cluster":          clusterFunctions(),
		"ip":               ipFunctions(),
		"log":              logFunctions(),
		"nginx":            nginxFunctions(),
		"node":             nodeFunctions(),
		"plugin":           pluginFunctions(),
		"request":          restrictToPhases(anyPhase, requestFunctions()),
		"response":         responseFunctions(),
		"router":           restrictToPhases(anyPhase, routerFunctions()),
		"service":          serviceFunctions(),
		"service.request":  upstreamRequestFunctions(),
		"service.response": upstreamResponseFunctions(),
		"vault":            vaultFunctions(),
	} {
		for name, fn := range functions {
			all[path+"."+name] = fn
		}
	}

	return all
}
