package proxy

import (
	"context"
	"fmt"
	"runtime/debug"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/forward"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/headers"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/redact"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/ratelimit/counter"
)

// pluginHost is an exchange's pdk.Host: the services that plugins get from the proxy.
type pluginHost struct {
	pdk.HostMarker
	rc *requestContext
}

var _ counter.StatusHost = (*pluginHost)(nil)

// AfterAccess implements pdk.UpstreamHost.
func (host *pluginHost) AfterAccess(prepare func() (apply func())) {
	rc := host.rc
	earlier := rc.afterAccess
	if earlier == nil {
		rc.afterAccess = prepare
		return
	}
	rc.afterAccess = func() func() {
		first := prepare()
		last := earlier()
		return func() {
			first()
			last()
		}
	}
}

// AllowHeaderSize implements pdk.UpstreamHost.
func (host *pluginHost) AllowHeaderSize(bytes int) { host.rc.upstream.MaxHeaderSize = bytes }

// NamedClaims asks for all of the workspace's claims if the plugins of other routes may get to read them.
func (host *pluginHost) NamedClaims() (needed, kept []string) {
	rc := host.rc
	if rc.route == nil {
		return nil, nil
	}

	kept = rc.currentPlan().NamedClaims(rc.x.Workspace)
	if rc.route.Chain.CallsRoutes || rc.verdicts.IsOpen() {
		return kept, kept
	}
	return rc.route.Chain.Claims, kept
}

// RecordAuthFailure is called by auth.Access, in the access phase of the plugin that was selected last.
// It copies no text, because most anonymous requests succeed.
func (host *pluginHost) RecordAuthFailure(reason, message string) {
	rc := host.rc
	if len(rc.plugins) == 0 || rc.authFailures.IsFull() {
		return
	}
	plugin := rc.plugins[len(rc.plugins)-1]
	if rc.traced {
		rc.x.Note("not authenticated: ", redact.Reason(rc.x, plugin, reason, message))
	}
	rc.authFailures.Add(plugin, reason, message)
}

// CallContext implements pdk.CallHost.
func (host *pluginHost) CallContext() (context.Context, context.CancelCauseFunc) {
	return host.rc.calls.Context()
}

// Hops implements pdk.CallHost.
func (host *pluginHost) Hops() string {
	return host.rc.hops.ForCall(host.rc.route)
}

// UseForwardProxy implements pdk.UpstreamHost.
func (host *pluginHost) UseForwardProxy(plain, secure, authorization string) {
	host.rc.upstream.Proxies = &forward.Proxies{Plain: plain, Secure: secure, Authorization: authorization}
}

// LatestView implements pdk.Host.
func (host *pluginHost) LatestView() pdk.View { return host.rc.p.o.Plan() }

// RecheckOnChange implements pdk.AccessHost.
func (host *pluginHost) RecheckOnChange(digest func(*pdk.Exchange) uint64, check func(*pdk.Exchange) error) {
	rc := host.rc
	owner := rc.plugins[len(rc.plugins)-1]
	rc.rechecks = append(rc.rechecks, recheck{owner: owner, digest: digest, check: check, checked: digest(rc.x)})
}

// HeaderFilterOf implements pdk.Previewer.
func (host *pluginHost) HeaderFilterOf(plugin string) func(*pdk.Exchange) error {
	for _, i := range host.rc.plugins {
		if i.Plugin.Name == plugin {
			return i.Phases.HeaderFilter
		}
	}
	return nil
}

// BackendID implements pdk.RouteHost.
func (host *pluginHost) BackendID() string {
	if host.rc.rules == nil {
		return ""
	}
	return host.rc.rules.BackendID
}

// FilterRequestHeaders implements pdk.RouteHost.
func (host *pluginHost) FilterRequestHeaders(h *pdk.Header) {
	headers.CorrectForwarded(host.rc.x, h)
	if host.rc.rules != nil {
		host.rc.rules.Filters.ChangeRequestHeaders(h)
	}
}

// HashValue implements pdk.RouteHost.
func (host *pluginHost) HashValue() (string, bool) {
	x := host.rc.x
	if len(x.Tries) == 0 {
		return "", false
	}
	balanced, _ := host.rc.currentPlan().UpstreamIn(x.Workspace, x.Upstream.Host)
	if balanced == nil {
		return "", false
	}
	return balanced.HashValue(x), true
}

// PostToService implements pdk.ServiceHost.
func (host *pluginHost) PostToService(ctx context.Context, header *pdk.Header, body []byte, limit int64) ([]byte, error) {
	rc := host.rc
	call := forward.Call{Node: &rc.p.upstreams, Plan: rc.currentPlan(), Route: rc.route, Proxies: rc.upstream.Proxies}
	return call.Post(ctx, rc.x, forward.Post{Header: header, Body: body, Limit: limit, Hops: host.Hops(), RealIPHeader: rc.p.o.RealIPHeader})
}

// InBackground implements pdk.ServiceHost.
func (host *pluginHost) InBackground(work func(context.Context, *pdk.Exchange)) {
	rc := host.rc
	p := rc.p
	x := rc.x.Detach()
	detached := p.newContext(rc.currentPlan(), x)
	detached.route = rc.route
	detached.hops = rc.hops.Clone()
	detached.upstream.Proxies = rc.upstream.Proxies
	x.SetHost(&detached.host)

	p.background.Go(func() {
		defer func() {
			if r := recover(); r != nil {
				p.Counts.Panics.Add(1)
				p.log.Error("background call panicked", "panic", fmt.Sprint(r), "stack", string(debug.Stack()))
			}
		}()
		defer x.Reset()
		work(p.background.Context(), x)
	})
}

// CallValue implements pdk.SubrequestHost.
func (host *pluginHost) CallValue(key any) any { return host.rc.lineage.CallValue(key) }

// CallerInherited implements pdk.SubrequestHost.
func (host *pluginHost) CallerInherited() bool { return host.rc.lineage.CallerInherited(host.rc.x) }

// ClaimCount implements pdk.SubrequestHost.
func (host *pluginHost) ClaimCount(counters, key string) bool {
	rc := host.rc
	return rc.lineage.ClaimCount(rc.x, rc.plugins[len(rc.plugins)-1], counters, key)
}

// OnFinalStatus implements counter.StatusHost.
func (host *pluginHost) OnFinalStatus(f func(x *pdk.Exchange)) {
	host.rc.onFinalStatus = append(host.rc.onFinalStatus, f)
}
