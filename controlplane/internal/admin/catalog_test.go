package admin_test

import (
	"testing"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
)

// newCatalog creates a real catalog on a store.
func newCatalog(t *testing.T, st store.Store, kinds *entity.Kinds) *catalog.Catalog {
	t.Helper()
	c, err := catalog.New(t.Context(), catalog.Options{
		Plugins:   plugins.Bundled().Set,
		Store:     st,
		Kinds:     kinds,
		CanRefuse: catalog.RefusingPlugins(plugins.Bundled().Set),
	})
	if err != nil {
		t.Fatal(err)
	}
	return c
}
