package forward

import (
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/loop"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/transport"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// reportResponse reports a target's response to the balancer. A refused loop says nothing about the
// target, because a client can forge the hop counts.
func reportResponse(peer *balancer.Peer, x *pdk.Exchange) {
	if loop.IsRefusal(&x.Response) {
		return
	}
	took := x.UpstreamFirst.Sub(x.UpstreamSent)
	if isFailureResponse(&x.Response) {
		peer.ObserveFailure(took, x.UpstreamFirst)
	} else {
		peer.Observe(took, x.UpstreamFirst)
	}
	peer.Report(balancer.Responded, x.Response.Status)
}

// isFailureResponse reports whether the response headers say that the target is broken or overloaded.
func isFailureResponse(r *pdk.Response) bool {
	if r.ContentLength == 0 {
		switch r.Header.Get("grpc-status") {
		case "8", "13", "14": // RESOURCE_EXHAUSTED, INTERNAL, UNAVAILABLE
			return true
		}
	}
	return r.Status >= 500 || r.Status == 429
}

// reportFailure reports a failed attempt to the balancer. It does not count against the target's health
// if the client or this node caused it.
func reportFailure(peer *balancer.Peer, fault *transport.Error, try *pdk.Try, now time.Time) {
	took := now.Sub(try.Start)
	switch fault.Kind {
	case transport.ErrRequestBody, transport.ErrBodyTooLarge, transport.ErrBodyStorage, transport.ErrRequest, transport.ErrShortage, transport.ErrProxy:
	case transport.ErrClient, transport.ErrDeadline:
		peer.ObserveCanceled(took, now)
		reportAbandonedDial(*peer, fault, try.Start)
	default:
		outcome := balancer.Failed
		if try.Code == 504 {
			outcome = balancer.TimedOut
		}
		peer.ObserveFailure(took, now)
		peer.Report(outcome, try.Code)
	}
}

// reportAbandonedDial reports the later failure of a dial that an attempt did not wait for. fault may be nil.
func reportAbandonedDial(peer balancer.Peer, fault *transport.Error, start time.Time) {
	if fault == nil || !fault.Unconnected {
		return
	}
	peer.Host = strings.Clone(peer.Host) // it may point into the exchange
	fault.OnDialFailure(func(late *transport.Error) {
		markResourceShortage(late)
		reportFailure(&peer, late, &pdk.Try{Start: start, Code: statusForError(late.Kind)}, time.Now())
	})
}
