// Package ops holds the PDK operations that do not depend on a plugin's language: phases, nginx
// variables, header rules, and the Dispatcher through which plugin servers and WebAssembly filters
// reach the rest. It imports none of the three plugin runtimes.
package ops

import (
	"errors"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// Scope is the plugin config that an operation runs for.
type Scope struct {
	// Plugin is the plugin's name, ID the config's id.
	Plugin, ID string
}

// ErrNoFunction is returned for a name that is not in the PDK.
var ErrNoFunction = errors.New("unknown function")

// Dispatcher runs the operations whose state all runtimes of a node share. It is safe for
// concurrent use with different exchanges.
type Dispatcher interface {
	// Call runs a PDK function such as kong.request.get_header. Arguments and results are JSON
	// values. ended reports that the function has sent a response.
	Call(x *pdk.Exchange, scope *Scope, phase Phase, name string, args []any) (results []any, ended bool, err error)
	// Shared returns a member of kong.ctx.shared as text.
	Shared(x *pdk.Exchange, name string) (string, bool)
	// SetShared sets a member of kong.ctx.shared; nil removes it.
	SetShared(x *pdk.Exchange, name string, value *string) error
	// Follow gives later, a copy that outlives x, the shared state and the log entry of x.
	Follow(later, x *pdk.Exchange)
}

// Of returns the dispatcher of a node, or nil where configs are only validated.
func Of(node pdk.Node) Dispatcher {
	d, _ := node.Lua().Host().(Dispatcher)
	return d
}
