package state

import (
	"context"
	"fmt"
	"sync"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	clusterpg "github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster/postgres"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
	"github.com/sluice-gateway/sluice/shared/cluster/vocabulary"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// FormatDetector returns the detector for the bundled plugins. The first call takes some milliseconds.
var FormatDetector = sync.OnceValue(func() *vocabulary.Detector { return vocabulary.NewDetector(plugins.Bundled()) })

// BundledPlugins returns the plugins that FormatDetector knows.
func BundledPlugins() *pluginset.Set { return plugins.Bundled().Set }

// guardFormat wraps a store so that every write keeps the recorded format version in line with the contents.
func guardFormat(s *settings.Settings, st store.Store) store.Store {
	guard := &skew.FormatGuard{Store: st, Detector: FormatDetector(), IgnoreDown: s.Bool("cluster_allow_unsupported")}
	if pool := Pool(st); pool != nil {
		guard.Members = func(ctx context.Context) ([]skew.ControlPlane, error) { return readMembers(ctx, pool) }
	}
	return guard
}

// CheckMembers is skew.CheckMembers for the store at store_url, which it does not open.
func CheckMembers(ctx context.Context, s *settings.Settings) error {
	connector, err := Connector(s)
	if err != nil {
		return err
	}
	pool, err := connector.Open(ctx, "")
	if err != nil {
		return err
	}
	defer pool.Close()

	members, err := readMembers(ctx, pool)
	if err != nil {
		return fmt.Errorf("list the control planes: %w", err)
	}
	return skew.CheckMembers(members)
}

// readMembers asks the database, because offline commands and a starting control plane have not joined.
func readMembers(ctx context.Context, pool *pgpool.Pool) ([]skew.ControlPlane, error) {
	members, err := clusterpg.ReadMembers(ctx, pool)
	out := make([]skew.ControlPlane, len(members))
	for i, m := range members {
		out[i] = skew.ControlPlane{NodeID: m.NodeID, Hostname: m.Hostname, Version: m.Version, Format: m.Format, Up: m.Up()}
	}
	return out, err
}
