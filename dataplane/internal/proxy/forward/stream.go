package forward

import (
	"context"
	"errors"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// statusStreamOK is the status of a successful stream. Stream statuses appear only in logs and follow
// nginx: 200, 400 for invalid client data, 403 for a denied client, 500, 502 and 503. A loop gets 508.
const statusStreamOK = 200

// StreamFailure says why a stream got no upstream connection.
type StreamFailure struct {
	Status int
	Err    error
	// Reason describes Err for operators.
	Reason string
}

// ConnectStream connects to a target of the service, retrying on other targets. It returns nil if it
// succeeded.
func (u *Call) ConnectStream(ctx context.Context, x *pdk.Exchange) *StreamFailure {
	u.stream = true
	e := u.Route.Service.Entity
	u.call.Timeouts = serviceTimeouts(e)
	u.clientCtx = clientContext{Context: ctx}
	u.balanced, _ = u.Plan.UpstreamIn(x.Workspace, x.Upstream.Host)
	if !u.admit(x) { //nolint:contextcheck // ctx is in u.clientCtx
		chargeWaitToGateway(x)
		err := errors.New("upstream has no capacity for the stream")
		return &StreamFailure{Status: 503, Err: err, Reason: err.Error()}
	}
	u.hostFixed = x.Upstream.HostHeader != ""
	rules := nginxRetryRules(&u.Node.Directives.Load().Streams.Proxy, e.Retries)
	for try := 0; ; try++ {
		x.Response.Status = statusStreamOK
		fault, err := u.tryTarget(x) //nolint:contextcheck // same reason as above
		switch {
		case err != nil:
			chargeWaitToGateway(x)
			return &StreamFailure{Status: 503, Err: err, Reason: balancer.Reason(err)}
		case fault == nil:
			return nil
		case !rules.nextUpstream.RetryOn.Error || !rules.allowsRetry(x, try) || ctx.Err() != nil:
			return &StreamFailure{Status: 502, Err: fault, Reason: u.describeLastFault(x, fault)}
		}
		u.releasePeer()
		u.skip.Add(u.peer)
	}
}

// WatchTarget makes the stream's tunnel tell when its address has left its upstream in the current plan.
func (u *Call) WatchTarget(x *pdk.Exchange, current func() *plan.Plan) {
	if u.balanced == nil {
		return
	}
	peer := u.peer
	workspace := strings.Clone(x.Workspace)
	name := u.balanced.Entity.Name
	u.call.Upgraded.IsRemoved = func(isSilent bool) bool {
		upstream, found := current().UpstreamIn(workspace, name)
		if !found {
			return true
		}
		// An address that still replies may be draining, or missing from a DNS answer that lists only some.
		mustBePickable := isSilent || !upstream.HasTarget(&peer)
		return mustBePickable && !upstream.HasAddress(&peer)
	}
}

// dialStream opens the upstream connection of a stream.
func (u *Call) dialStream(x *pdk.Exchange, e *transport.Endpoint) *transport.Error {
	up, err := e.Connect(&u.clientCtx, u.call.Timeouts)
	u.call.Upgraded = up
	if up != nil {
		x.OnRelease(up)
	}
	return err
}
