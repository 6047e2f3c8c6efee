package admin_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
)

func TestPurgeWithoutNodesFailsIfAnyWorkspaceUsesRedis(t *testing.T) {
	for _, workspace := range []string{"default", "pay"} {
		g := newTenants(t, func(o *admin.Options) { o.Fleet = &fakeFleet{} })
		g.wantStatus(201, g.root, `POST /team/plugins {"name":"proxy-cache-advanced","config":{"strategy":"memory"}}`)
		g.wantStatus(204, g.root, "DELETE /proxy-cache-advanced")
		g.wantStatus(201, g.root,
			"POST /"+workspace+`/plugins {"name":"proxy-cache-advanced","config":{"strategy":"redis","redis":{"host":"redis.test","port":1}}}`)
		g.wantStatus(503, g.root, "DELETE /proxy-cache-advanced")
	}
}
