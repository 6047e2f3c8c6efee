package subrequest

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

// login records whom a config with a [pdk.Login] has authenticated.
type login struct {
	// by is nil while the access phase runs.
	by     *plan.Instance
	caller pdk.Caller
	// headers are those that the config reads or writes. detach sets them.
	headers []pdk.Field
}

// BeginLogin returns the access phase to run for a config with a [pdk.Login]: the config's own phase, or one that
// repeats the parent request's login if that is still valid. The new entry of logins has the earlier caller until EndLogin.
//
// BeginLogin and EndLogin are not inlined, to keep the stacks of idle connections small. See forward.Call.pickPeer.
//
//go:noinline
func (lin *Lineage) BeginLogin(x *pdk.Exchange, i *plan.Instance, own func(*pdk.Exchange) error) func(*pdk.Exchange) error {
	lin.logins = append(lin.logins, login{caller: x.Caller()})
	if l := lin.parentLogin(x, i); l != nil {
		return l.repeat
	}
	return own
}

// EndLogin records whom the phase has authenticated.
//
//go:noinline
func (lin *Lineage) EndLogin(x *pdk.Exchange, i *plan.Instance) {
	last := len(lin.logins) - 1
	l := &lin.logins[last]
	caller, authenticated := x.CallerSince(&l.caller)
	if !authenticated {
		lin.logins = slices.Delete(lin.logins, last, last+1)
		return
	}
	l.by = i
	l.caller = caller
}

// parentLogin returns the login that stands in for the access phase of i, or nil.
func (lin *Lineage) parentLogin(x *pdk.Exchange, i *plan.Instance) *login {
	if lin.parent == nil {
		return nil
	}

	n := slices.IndexFunc(lin.parent.logins, func(l login) bool { return equalLogins(l.by, i) })
	if n < 0 {
		return nil
	}

	l := &lin.parent.logins[n]
	declared := i.Phases.Login
	switch {
	case declared.Yields && x.Credential != (pdk.Credential{}):
		return nil
	case l.isReplacedIn(&x.Request):
		return nil
	case declared.Covers != nil && !declared.Covers(x, l.caller.Credential):
		return nil
	}
	return l
}

func equalLogins(a, b *plan.Instance) bool {
	if key := a.Phases.Login.Key; key != "" {
		return a.Plugin == b.Plugin && key == b.Phases.Login.Key
	}
	return equalConfigs(a, b)
}

// isReplacedIn reports whether a subrequest brings a credential that its parent did not have.
func (l *login) isReplacedIn(q *pdk.Request) bool {
	names := l.by.Phases.Login.Reads
	for _, f := range q.Header.Fields() {
		if auth.MatchesHeader(f.Name, names...) && !headers.Contains(l.headers, f) {
			return true
		}
	}
	return slices.ContainsFunc(names, func(name string) bool { return pdk.QueryCount(q.RawQuery, name) > 0 })
}

// repeat gives a subrequest the caller and the headers that its parent got.
func (l *login) repeat(x *pdk.Exchange) error {
	x.Note("authenticated with the request that caused this one")
	if l.caller.Credential != (pdk.Credential{}) {
		auth.Succeed(x, l.caller.Consumer, l.caller.Credential)
	} else {
		auth.StripUnverified(x)
	}
	x.AdoptCaller(&l.caller)
	written := l.by.Phases.Login.Writes
	auth.StripHeaders(x, written...)
	for _, f := range l.headers {
		if auth.MatchesHeader(f.Name, written...) {
			x.Request.Header.Add(f.Name, f.Value)
		}
	}
	return nil
}

// detach returns a copy of the login of x, for a subrequest.
func (l *login) detach(x *pdk.Exchange) login {
	out := login{by: l.by, caller: l.caller.Clone()}
	declared := l.by.Phases.Login
	for _, f := range x.Request.Header.Fields() {
		if auth.MatchesHeader(f.Name, declared.Reads...) || auth.MatchesHeader(f.Name, declared.Writes...) {
			out.headers = append(out.headers, pdk.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)})
		}
	}
	return out
}
