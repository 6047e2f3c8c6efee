package proxy

import (
	"github.com/sluice-gateway/sluice/dataplane/internal/plan"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// recheck is a plugin's decision, which holds while the request's digest equals checked.
type recheck struct {
	owner   *plan.Instance
	digest  func(*pdk.Exchange) uint64
	check   func(*pdk.Exchange) error
	checked uint64
}

// RecheckOnChange lets the access phase of ai-mcp-proxy have check run whenever the digest changes. The digest is
// compared after each later plugin, since the next may call a server itself, and before the request is proxied.
func (rc *requestContext) RecheckOnChange(digest func(*pdk.Exchange) uint64, check func(*pdk.Exchange) error) {
	rc.recheck = recheck{owner: rc.plugins[len(rc.plugins)-1], digest: digest, check: check, checked: digest(rc.x)}
}

// recheckAfter is called after a plugin's access phase, and with nil for the final request.
func (rc *requestContext) recheckAfter(i *plan.Instance) {
	if rc.recheck.owner != nil && rc.recheck.owner != i {
		rc.recheckIfChanged()
	}
}

func (rc *requestContext) recheckIfChanged() {
	r := &rc.recheck
	digest := r.digest(rc.x)
	if digest != r.checked && !rc.x.Exited() {
		r.checked = digest
		rc.runPhase(r.owner, r.check)
	}
}
