package kong

import (
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/graph"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/kinds"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

var byGlobal = graph.NewIndex(kinds.KongClusterPlugin, func(p *kinds.Plugin) []bool { return []bool{isGlobal(p) && !p.Disabled} })

// GlobalGuard returns the name of a global KongClusterPlugin that authenticates or authorizes clients, or "".
func GlobalGuard(v *graph.View) string {
	for _, p := range byGlobal.List(v, true) {
		role := v.Config().PluginRole(p.Plugin)
		if inClass(v, p) && (role == pdk.RoleAuthentication || role == pdk.RoleAuthorization) {
			return p.Name
		}
	}
	return ""
}
