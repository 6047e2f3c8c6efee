package proxy

import "github.com/sluice-gateway/sluice/shared/pdk"

// AfterAccess lets the nginx-directives plugin set request headers last, although it runs before
// authentication. prepare sees the headers as the access phase left them. Its result runs after the gateway
// and the route have set theirs.
func (rc *requestContext) AfterAccess(prepare func() (apply func())) { rc.afterAccess = prepare }

// AllowHeaderSize lets the same plugin raise the limit on one header of the upstream's response.
func (rc *requestContext) AllowHeaderSize(bytes int) { rc.call.MaxLine = bytes }

// completeRequest gives a request that has passed the access phase its final headers. It may set the response.
func (rc *requestContext) completeRequest(x *pdk.Exchange) {
	var apply func()
	if rc.afterAccess != nil {
		apply = rc.afterAccess()
	}
	rc.addForwardedHeaders(x)
	if rc.rules != nil {
		rc.applyRules(x)
	}
	if apply != nil {
		apply()
	}
	rc.writeHops(x)
}
