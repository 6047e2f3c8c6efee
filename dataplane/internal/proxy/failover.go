package proxy

import (
	"github.com/sluice-gateway/sluice/dataplane/internal/balancer"
	"github.com/sluice-gateway/sluice/dataplane/internal/transport"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// failover reports each upstream attempt to x.Failover and makes the further attempts that it requests.
// Its result has the same meaning as that of callUpstream.
func (p *Proxy) failover(rc *requestContext, x *pdk.Exchange, r Responder) (finished bool) {
	for rc.route.Service != nil && x.Overloaded() == nil && !isLoopResponse(&x.Response) && !rc.isRevisit() {
		a := pdk.Attempt{Replayable: transport.Replayable(x)}
		switch e := rc.lastError; {
		case !x.Exited():
			a.Sent = true
		case e == nil: // DNS failed, or the upstream has no healthy target or no capacity
			a.Fault = pdk.FaultConnect
		case faultOf(e.Kind) == 0: // the client or a lack of local resources caused the error, so another upstream would not help
			return false
		default:
			a = pdk.Attempt{Fault: faultOf(e.Kind), Sent: e.Sent, Replayable: !e.BodyConsumed}
		}
		redirect := x.Failover.Next(x, a)
		if redirect == nil {
			return false
		}
		rc.releaseUpstream()
		if a.Fault == 0 {
			x.Tries[len(x.Tries)-1].Err = "status"
			transport.Discard(x)
		} else {
			x.ClearExit()
			x.Response.Header.Reset()
			x.Response.Status, x.Response.ContentLength, x.Response.Buffered = 0, 0, nil
		}
		x.Source, rc.skip, rc.lastError = pdk.SourceNone, balancer.Skip{}, nil
		redirect(x)
		if rc.shedIfOverloaded() {
			return false
		}
		if p.finishIfClientClosed(rc, x) || p.callUpstream(rc, x, r) {
			return true
		}
	}
	return false
}
