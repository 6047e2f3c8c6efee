package template

import (
	"sync"

	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua/kit"
	"github.com/sluice-gateway/sluice/shared/runtimes/ops"
)

// Scope is the data that templates are evaluated against.
type Scope struct {
	// Exchange is the request.
	Exchange *pdk.Exchange
	// header is a copy of the unedited request headers.
	header pdk.Header
	// Query is the query before the querystring rules.
	Query string
	// computed holds the results of the Lua expressions.
	computed []any
	// claims is valid if hasClaims is set.
	claims    pdk.Claims
	hasClaims bool
}

var scopePool = sync.Pool{New: func() any { return new(Scope) }}

// NewScope returns an empty scope from a pool.
func NewScope() *Scope { return scopePool.Get().(*Scope) }

// Release returns the scope to the pool.
func (s *Scope) Release() {
	s.header.Reset()
	s.Query = ""
	s.Exchange = nil
	s.computed = nil
	s.claims = pdk.Claims{}
	s.hasClaims = false
	scopePool.Put(s)
}

// Load captures the request before it is edited. script may be nil.
func (s *Scope) Load(x *pdk.Exchange, templated bool, script *kit.Function) error {
	s.Exchange = x
	s.Query = x.Upstream.RawQuery
	if templated { // keep a copy, so that templates see the unedited headers
		s.header.CopyFrom(&x.Request.Header)
	}
	if script != nil {
		values, err := script.Eval(x, ops.Access)
		if err != nil {
			return err
		}
		s.computed, _ = values.([]any)
	}
	return nil
}
