package proxy

import "github.com/sluice-gateway/sluice/shared/pdk"

// LatestView returns the default workspace of the node's current plan, which may be newer than the
// request's. jwt-signer waits there for a key that it has asked the control plane to store.
func (rc *requestContext) LatestView() pdk.View { return rc.p.o.Plan() }
