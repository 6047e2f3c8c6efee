// Package condition compiles and evaluates the condition of a plugin. A condition is written either as
// a route expression (see shared/match/expression) or in CEL, with the fields of Kong 3.15 and the claims of 3.17.
//
// A text that is valid in both languages is read as a route expression. Stored conditions therefore
// keep their meaning, and a node without CEL support either evaluates a condition the same way or
// rejects it. For this to hold, the route expression language must never be extended to accept more CEL
// syntax.
package condition

import (
	"errors"
	"fmt"

	"github.com/sluice-gateway/sluice/shared/base/backtrack"
	"github.com/sluice-gateway/sluice/shared/match/expression"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// ErrLimit is wrapped by the error of an evaluation that reached a cost, memory or step limit.
var ErrLimit = errors.New("limit exceeded")

// Condition is a compiled condition. It is immutable and safe for concurrent use.
type Condition struct {
	// Exactly one of these is set.
	route *expression.Program
	cel   *celProgram
}

// Plugins reports on the other plugins of a request.
type Plugins interface {
	// PluginState returns the state of a plugin. "_" in the name also matches "-".
	PluginState(name string) PluginState
	// AwaitsClaims reports whether a plugin that may verify the request's token has yet to run.
	AwaitsClaims() bool
}

// PluginState holds the values of the condition fields plugins.NAME.* for one plugin.
type PluginState struct {
	// Configured means that the workspace has an enabled config of the plugin. Matched means that the
	// route and service scope of such a config covers the request. Executed means that its access phase
	// has run.
	Configured, Matched, Executed bool
	// Priority is the plugin's priority. It is set only if Matched is true.
	Priority int
}

// Compile compiles a condition in either language.
func Compile(source string) (*Condition, error) {
	route, routeErr := expression.Compile(source, expression.Condition)
	if routeErr == nil {
		return &Condition{route: route}, nil
	}
	program, err := compileCEL(source)
	if err != nil {
		return nil, fmt.Errorf("invalid as CEL (%w) and as a route expression: %w", err, routeErr)
	}
	return &Condition{cel: program}, nil
}

// IsCEL reports whether the condition is evaluated as CEL.
func (c *Condition) IsCEL() bool { return c.cel != nil }

// UsesCountry reports whether the condition reads net.src.country, or tests for its presence.
func (c *Condition) UsesCountry() bool {
	if c.cel == nil {
		return false
	}

	_, reads := c.cel.fields[countryField]
	_, tests := c.cel.fields["has("+countryField+")"]
	return reads || tests
}

// Eval reports whether the condition holds for q, which must have been filled by q.Load. On an error
// the result is unknown, and the caller must reject the request. The limits apply to each call
// separately. Evaluating a route expression does not allocate. plugins may be nil.
func (c *Condition) Eval(q *expression.Request, plugins Plugins) (bool, error) {
	if c.cel != nil {
		x := q.Exchange
		if x == nil {
			x = &pdk.Exchange{}
		}
		return c.cel.eval(&input{q: q, x: x, plugins: plugins})
	}
	ok, err := c.route.Eval(q, nil)
	if err != nil {
		return false, errRegexStepLimit
	}
	return ok, nil
}

var errRegexStepLimit = fmt.Errorf("%w: regular expression: %w", ErrLimit, backtrack.ErrSteps)
