package controlplane

import (
	"context"
	"errors"
	"os"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/migrate"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes"
)

// checkKubernetes runs the controller once against a temporary store, and prints the result.
func (o Options) checkKubernetes(ctx context.Context, m Migration) (err error) {
	scratch, err := os.MkdirTemp("", "sluice-migrate-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(scratch) }()
	original := o.Settings
	for name, value := range map[string]string{"prefix": scratch, "store_url": "", "kubernetes_lease": "", "kubernetes_controller": "on"} {
		if o.Settings, err = o.Settings.With(name, value); err != nil {
			return err
		}
	}
	c := newWithDefaults(o)
	defer func() { err = errors.Join(err, c.Close()) }()
	registry, _, err := c.openCatalog(ctx)
	if err != nil {
		return err
	}
	check := kubernetes.CheckOptions{From: m.From, GatewayClass: m.GatewayClass, InPlace: m.InPlace}
	result, err := kubernetes.Check(ctx, kubernetes.Options{Settings: original, Catalog: c.catalog, Kinds: c.kinds, Plugins: registry.Set, Store: c.store, Logger: c.log}, check)
	if err != nil {
		return err
	}
	plugins, err := problems.New(c.configurationChecks(registry)).PluginsNeedingStore()
	if err != nil {
		return err
	}
	result.ProposeMode(plugins)
	return migrate.ReportKubernetes(m, result)
}
