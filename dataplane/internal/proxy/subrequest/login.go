package subrequest

import (
	"slices"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/auth"
)

// login is the result of an authentication plugin whose config declares a [pdk.Login]. The plugin may have
// removed the credential from the request, so a subrequest could not authenticate again. Where an equal
// config applies to a subrequest, the parent's login is therefore repeated in place of the access phase.
type login struct {
	// instance is the config that authenticated the request. It is nil while the login is pending, between
	// BeginLogin and EndLogin. Subrequests do not inherit a pending login.
	instance *plan.Instance
	// caller is what the access phase added to the request's caller. While the login is pending, it holds
	// the caller from before the phase, which EndLogin needs to compute that difference.
	caller pdk.Caller
	// headers are the parent's headers that the config reads or writes. Only copies made by detach have them.
	headers []pdk.Field
}

// BeginLogin adds a pending login for instance, which must declare a [pdk.Login], and returns the access phase
// to run. That is a repeat of the parent request's login if one is valid for x, and otherwise access, the
// plugin's own phase. Call EndLogin after the phase has run.
//
// BeginLogin and EndLogin are not inlined, to keep the stacks of idle connections small. See forward.Call.pickPeer.
//
//go:noinline
func (lin *Lineage) BeginLogin(x *pdk.Exchange, instance *plan.Instance, access func(*pdk.Exchange) error) func(*pdk.Exchange) error {
	lin.logins = append(lin.logins, login{caller: x.Caller()})
	if inherited := lin.parentLogin(x, instance); inherited != nil {
		return inherited.repeat
	}
	return access
}

// EndLogin completes the pending login with the caller that the access phase authenticated. It drops the
// login if the phase authenticated nobody, or only an anonymous consumer.
//
//go:noinline
func (lin *Lineage) EndLogin(x *pdk.Exchange, instance *plan.Instance) {
	last := len(lin.logins) - 1
	pending := &lin.logins[last]
	pending.instance = instance

	var authenticated bool
	pending.caller, authenticated = x.CallerSince(&pending.caller) // in place, because each copy enlarges the stack
	if !authenticated {
		lin.logins = slices.Delete(lin.logins, last, last+1)
	}
}

// parentLogin returns the parent's login that replaces the access phase of instance, or nil if the phase must run.
func (lin *Lineage) parentLogin(x *pdk.Exchange, instance *plan.Instance) *login {
	if lin.parent == nil {
		return nil
	}

	index := slices.IndexFunc(lin.parent.logins, func(candidate login) bool { return equalLogins(candidate.instance, instance) })
	if index < 0 {
		return nil
	}

	inherited := &lin.parent.logins[index]
	declared := instance.Phases.Login
	switch {
	case declared.Yields && x.Credential != (pdk.Credential{}):
		// The subrequest is already authenticated, and this config would leave its caller unchanged.
		return nil
	case inherited.isReplacedIn(&x.Request):
		// The subrequest has its own credential, which the plugin must verify.
		return nil
	case declared.Covers != nil && !declared.Covers(x, inherited.caller.Credential):
		// The parent's credential is not valid for the subrequest's route.
		return nil
	}
	return inherited
}

// equalLogins reports whether a login by config a also holds for config b.
func equalLogins(a, b *plan.Instance) bool {
	if key := a.Phases.Login.Key; key != "" {
		return a.Plugin == b.Plugin && key == b.Phases.Login.Key
	}
	return equalConfigs(a, b)
}

// isReplacedIn reports whether a subrequest brings a credential that its parent did not have.
func (l *login) isReplacedIn(request *pdk.Request) bool {
	names := l.instance.Phases.Login.Reads
	for _, f := range request.Header.Fields() {
		if auth.MatchesHeader(f.Name, names...) && !headers.Contains(l.headers, f) {
			return true
		}
	}
	return slices.ContainsFunc(names, func(name string) bool { return pdk.QueryCount(request.RawQuery, name) > 0 })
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
	written := l.instance.Phases.Login.Writes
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
	out := login{instance: l.instance, caller: l.caller.Clone()}
	declared := l.instance.Phases.Login
	for _, f := range x.Request.Header.Fields() {
		if auth.MatchesHeader(f.Name, declared.Reads...) || auth.MatchesHeader(f.Name, declared.Writes...) {
			out.headers = append(out.headers, pdk.Field{Name: strings.Clone(f.Name), Value: strings.Clone(f.Value)})
		}
	}
	return out
}
