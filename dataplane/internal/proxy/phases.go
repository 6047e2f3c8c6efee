package proxy

import (
	"errors"
	"runtime/debug"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/diagnose"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/loop"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/redact"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/respond"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/pdk/relay"
)

// selectGlobalPlugins selects the global plugins, for a request that does not reach a route's plugins.
func (rc *requestContext) selectGlobalPlugins() {
	rc.search.Query.Load(rc.x)
	chain := &rc.plan.Global
	if rc.stream {
		chain = &rc.plan.GlobalStreams
	}
	for i := range chain.Steps {
		if b := chain.Steps[i].Base; b != nil && !b.WebSocketOnly && rc.conditionMet(b) {
			rc.selectPlugin(b)
		}
	}
	if chain.Ordered {
		plan.SortByPriority(rc.plugins)
	}
}

// selectPlugin adds a plugin instance to those whose phases run for this request.
func (rc *requestContext) selectPlugin(i *plan.Instance) {
	rc.plugins = append(rc.plugins, i)
	rc.hasLatePhase = rc.hasLatePhase || i.Phases.Log != nil || i.Phases.HeaderFilter != nil || i.Phases.BodyFilter != nil || i.Phases.Response != nil
	rc.hasCapturePhase = rc.hasCapturePhase || i.Phases.Capture != nil
	if i.SecretNames != nil {
		rc.x.Secrets.AddNames(i.SecretNames)
	}
}

// runRewritePhase runs the rewrite phase of the global plugins, until one of them exits.
func (rc *requestContext) runRewritePhase() {
	rc.timing.BeginStep("rewrite")
	for _, i := range rc.plan.Rewrites {
		if rc.x.Exited() {
			break
		}
		if i.WebSocketOnly && !rc.x.Request.OpensWebSocket() {
			continue
		}
		if !rc.conditionMetInRewrite(i) {
			continue
		}

		rc.lookup.Snapshot(rc.x) // the route may turn out to have a cache
		ok := rc.runTracedPhase(pdk.TraceRewrite, "kong.rewrite.plugin", i, i.Phases.Rewrite)
		rc.lookup.RecordChanges(rc.x, i)
		if !ok {
			break
		}
	}

	rc.timing.EndStep()
}

// runRequestPhase runs a plugin's rewrite or access phase.
func (rc *requestContext) runRequestPhase(i *plan.Instance, phase func(*pdk.Exchange) error) bool {
	if i.Secrets != nil {
		return rc.runCollectingSecrets(i, phase)
	}
	return rc.runPhase(i, phase)
}

// runCollectingSecrets runs a phase, and keeps the secrets that it puts on the request.
//
//go:noinline
func (rc *requestContext) runCollectingSecrets(i *plan.Instance, phase func(*pdk.Exchange) error) bool {
	x := rc.x
	fields := append(make([]pdk.Field, 0, 32), x.Request.Header.Fields()...)
	before := redact.Before{Headers: fields, Path: x.Upstream.Path, Query: x.Upstream.RawQuery}
	ok := rc.runPhase(i, phase)
	redact.CollectSent(x, i, before)
	return ok
}

// runPhase runs one plugin's phase and turns an error or panic into a 500. It reports whether
// processing should continue.
func (rc *requestContext) runPhase(i *plan.Instance, phase func(*pdk.Exchange) error) (ok bool) {
	if rc.observes(i) {
		rc.beginPhase(i)
		defer rc.endPhase(i, &ok)
	}
	defer rc.recoverPlugin(i, &ok)

	before := rc.x.Ending.Status
	err := phase(rc.x)
	if rc.x.Exited() {
		diagnose.AttributeExit(rc.x, i, before)
	}

	rc.x.ReleaseTemporary()
	failed := rc.p.errors.ShedIfOverloaded(rc.x)
	if !failed && rc.calls.IsStarted() {
		failed = rc.failIfCallsAborted(i)
	}
	switch {
	case failed:
		return false
	case err != nil:
		rc.handlePluginError(i, err)
		return false
	}
	return !rc.x.Exited() || rc.x.Response.HeadSent
}

// failIfCallsAborted fails the request, whatever the phase of i returned, if a loop or a disconnect has canceled the
// plugins' calls. It reports whether it did. A client can cause both, and must not bypass a fail-open plugin that way.
func (rc *requestContext) failIfCallsAborted(i *plan.Instance) bool {
	cause := rc.calls.Cause()
	if cause == nil || rc.x.Source == pdk.SourceError {
		return false
	}
	if !errors.Is(cause, relay.ErrLoop) {
		rc.handlePluginError(i, cause)
		return true
	}
	loop.Fail(rc.x, "loop detected: a call leads back to the gateway")
	diagnose.AttributeExit(rc.x, i, 0)
	return true
}

// recoverPlugin is deferred around a plugin phase. It turns a panic into a 500 and clears ok.
func (rc *requestContext) recoverPlugin(i *plan.Instance, ok *bool) {
	if r := recover(); r != nil {
		rc.p.Counts.Panics.Add(1)
		rc.p.log.Error("plugin panicked",
			"plugin", i.Plugin.Name, "plugin_id", i.Entity.ID, "panic", redact.Failure(rc.x, r, i), "stack", string(debug.Stack()))
		rc.failInternalError(i, "the plugin panicked; see the error log")
		*ok = false
	}
}

// handlePluginError logs the error of a plugin phase and responds with a 500. A client disconnect
// is not logged, and only stops processing.
func (rc *requestContext) handlePluginError(i *plan.Instance, err error) {
	if rc.access.Interrupted() {
		rc.refuseRevoked(rc.x)
		return
	}
	if errors.Is(err, pdk.ErrClientGone) {
		rc.clientClosed = true
		_ = rc.x.Exit(respond.StatusClientClosed, "") // skip the remaining phases
		return
	}
	rc.p.log.Error("plugin failed",
		"plugin", i.Plugin.Name, "plugin_id", i.Entity.ID, "request_id", strings.Clone(rc.x.ID), "error", redact.Failure(rc.x, err, i))
	rc.failInternalError(i, "error: "+i.Redact(err.Error()))
}

func (rc *requestContext) failInternalError(i *plan.Instance, message string) {
	rc.pluginErrors++
	if rc.x.Response.HeadSent {
		return
	}
	rc.x.Response.Header.Reset()
	if rc.route != nil && rc.route.Chain.Filters != nil && i.Plugin == rc.route.Chain.Filters.Plugin {
		_ = rc.x.FailWithDefault(500, "", rc.p.o.ErrorType) // a failed Wasm filter gets the format of nginx's own errors
	} else {
		_ = rc.x.Fail(500, "")
	}
	rc.x.Source = pdk.SourceError
	rc.x.Ending = pdk.Ending{Status: 500, Message: message, Plugin: i.Plugin.Name, PluginID: i.Entity.ID}
}
