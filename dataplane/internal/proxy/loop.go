package proxy

import (
	"strings"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// loopHops is the number of Sluice gateways in Via from which a failure is attributed to a proxy loop.
const loopHops = 10

// withLoop prefixes the reason for an error response if the request was probably in a proxy loop. It never
// stops a request, because Via cannot tell a loop from a long chain. A loop ends when its headers grow too
// large, as in Kong.
func (rc *requestContext) withLoop(x *pdk.Exchange, reason string) string {
	// The late hops of a loop have a long Via in the request, and the early ones in the response.
	product := rc.p.o.Product
	before, after := strings.Count(x.Request.Header.Get("Via"), product), strings.Count(x.Response.Header.Get("Via"), product)
	if product == "" || max(before, after) < loopHops {
		return reason
	}
	if before == loopHops && len(x.Tries) > 0 { // once per loop, not per hop
		rc.p.log.Warn("probable proxy loop: the service leads back to a gateway", "request_id", strings.Clone(x.ID),
			"route", rc.route.Entity.ID, "service", rc.route.Service.Entity.Name, "address", rc.peer.Address)
	}
	return x.Text.Concat("probable proxy loop: Via names Sluice ", x.Text.Int(int64(max(before, after))), " times; ", reason)
}
