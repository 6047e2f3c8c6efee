package state

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"uuid"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/bolt"
	"github.com/sluice-gateway/sluice/shared/base/uuids"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// scratchFile is the store of a stateless control plane. It lasts as long as the process.
const scratchFile = "scratch.db"

var errStateless = errors.New("kubernetes_lease is set, so there is no lasting store: Kubernetes objects are the whole configuration")

// Stateless reports whether the control plane rebuilds its store from Kubernetes objects in every process.
func Stateless(s *settings.Settings) bool { return s.String("kubernetes_lease") != "" }

// checkStateless refuses the settings that need a lasting store, or that would differ between control planes.
func checkStateless(s *settings.Settings) error {
	mode, _ := s.ClusterMTLS()
	var errs []error
	require := func(met bool, what string) {
		if !met {
			errs = append(errs, errors.New("kubernetes_lease: requires "+what))
		}
	}

	require(s.Bool("kubernetes_controller"), "kubernetes_controller = on")
	require(s.String("database") == "off", "database = off")
	require(!s.SingleProcess(), "a control plane in a process of its own")
	require(!Shared(s), "that store_url is unset")
	require(StartupFileOf(s).Role == NoFile, "that declarative_config and declarative_config_string are unset")
	require(!s.Bool("kubernetes_bind_hosts"), "kubernetes_bind_hosts = off, because a takeover would forget the owners of hosts")
	require(mode == "shared" && s.IsSet("cluster_cert_key"), "cluster_mtls = shared, with the same cluster_cert and cluster_cert_key on all control planes")
	require(!s.Bool("enforce_rbac") || s.String("password") != "", "password with enforce_rbac, so that all control planes accept one token")
	require(!exists(StorePath(s)), "a prefix without the store "+filepath.Base(StorePath(s))+", whose entities data planes would lose")
	return errors.Join(errs...)
}

// openScratch opens an empty store. All control planes of a Lease use the same lineage, so that data planes can order
// their configurations. The lineage is derived from a secret, because it signs the cookies of sticky sessions.
func openScratch(ctx context.Context, s *settings.Settings, log hclog.Logger) (store.Store, error) {
	if err := checkStateless(s); err != nil {
		return nil, err
	}

	key, err := s.PEM("cluster_cert_key")
	if err != nil {
		return nil, err
	}

	prefix := s.Path("prefix")
	for _, name := range []string{scratchFile, ledgerFile, releasedWindowsFile, TokenFile} {
		if err := os.RemoveAll(filepath.Join(prefix, name)); err != nil {
			return nil, fmt.Errorf("prefix: %w", err)
		}
	}

	o, err := fileOptions(s, filepath.Join(prefix, scratchFile))
	if err != nil {
		return nil, err
	}

	o.Lineage = uuids.V8(uuid.Nil(), append(key, s.String("kubernetes_lease")...)).String()
	o.Logger = log

	opened, err := bolt.Backend(o).Open(ctx)
	if err != nil {
		return nil, err
	}
	return guardFormat(s, opened), nil
}
