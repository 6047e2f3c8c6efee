package admin_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

func TestEndpointsDoNotShadowWorkspaces(t *testing.T) {
	names := []string{"mtls-auths", "proxy-cache-advanced", "batch", "rollouts", "whoami"}
	g := newTenants(t, func(o *admin.Options) {
		// A catalog without plugins allows workspaces named like a plugin's collection, as an older
		// release would.
		old, err := catalog.New(t.Context(), catalog.Options{
			Plugins: plugins.Bundled().Set,
			Store:   o.Batches,
			Kinds:   entity.NewKinds(entity.Options{Flavor: entity.Expressions}),
		})
		if err != nil {
			t.Fatal(err)
		}
		for _, name := range names {
			if _, err := old.EnsureWorkspace(t.Context(), name); err != nil {
				t.Fatal(err)
			}
		}
	})
	for _, name := range names {
		g.wantStatus(201, g.root, "POST /"+name+`/consumers {"username":"inside"}`)
		g.wantStatus(200, g.root, "GET /"+name+"/kong", "PATCH /workspaces/"+name+` {"comment":"c"}`,
			"POST /batch "+batchBody("POST /"+name+`/consumers {"username":"batched"}`), "GET /"+name+"/consumers").wantBody("inside").wantBody("batched")
	}
	g.wantStatus(200, g.root, "GET /mtls-auths", "GET /rollouts", "PUT /consumers/services {}", "GET /consumers").wantAbsent("inside")
	g.wantStatus(400, g.root, `POST /workspaces {"name":"partials"}`)
}
