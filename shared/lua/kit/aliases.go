package kit

import (
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/ops"
)

// Types that package ops defines.
type (
	// Phase is ops.Phase.
	Phase = ops.Phase
	// Scope is ops.Scope.
	Scope = ops.Scope
	// Value is ops.Value.
	Value = ops.Value
)

// Phases, see package ops.
const (
	Rewrite      = ops.Rewrite
	Access       = ops.Access
	HeaderFilter = ops.HeaderFilter
	BodyFilter   = ops.BodyFilter
	Log          = ops.Log
	Certificate  = ops.Certificate
	Response     = ops.Response
	Preread      = ops.Preread
)

// ErrNoFunction is ops.ErrNoFunction.
var ErrNoFunction = ops.ErrNoFunction

// Lookup calls ops.Lookup.
func Lookup(name string) Value { return ops.Lookup(name) }

// Variable calls ops.Variable.
func Variable(x *pdk.Exchange, name string) (string, bool) { return ops.Variable(x, name) }

// VariableNames calls ops.VariableNames.
func VariableNames() []string { return ops.VariableNames() }

// HeaderValue calls ops.HeaderValue.
func HeaderValue(name, value string) (string, bool) { return ops.HeaderValue(name, value) }
