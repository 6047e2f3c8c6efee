package controlplane

import (
	"context"
	"fmt"
	"os"

	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/shared/process/accesslog"
	"github.com/sluice-gateway/sluice/shared/process/nodeid"
	"github.com/sluice-gateway/sluice/shared/process/resolver"
)

// runStages runs the stages of a start in order, until one fails. A stage passes what it must release to onClose.
func runStages(ctx context.Context, stages ...func(context.Context) error) error {
	for _, stage := range stages {
		if err := stage(ctx); err != nil {
			return err
		}
	}
	return nil
}

// prepareProcess checks the watched file, and sets up what outgoing connections need.
func (c *ControlPlane) prepareProcess(context.Context) error {
	if err := c.prepareWatch(); err != nil {
		return err
	}

	dns, err := resolver.Start(c.s, c.log.Named("resolver"))
	if err != nil {
		return err
	}
	c.onClose(func() error { dns.Close(); return nil })

	roots, err := c.tls.FollowTrustedRoots("the control plane's plugins and logins")
	if err != nil {
		return err
	}
	c.roots = roots()
	return nil
}

// awaitStore waits for the database, if there is one, and opens this node's record of the store.
func (c *ControlPlane) awaitStore(ctx context.Context) (err error) {
	if err := c.awaitDatabase(ctx, c.s.Duration("store_startup_wait")); err != nil {
		return err
	}

	c.storeRecord, err = state.OpenRecord(c.s)
	return err
}

func (c *ControlPlane) claimStore(ctx context.Context) error {
	if err := skew.ExcludeOlderReleases(ctx, c.store); err != nil {
		return fmt.Errorf("raise the store's format: %w", err)
	}
	return nil
}

func (c *ControlPlane) identify(context.Context) (err error) {
	c.hostname, err = os.Hostname()
	if err != nil {
		return fmt.Errorf("read hostname: %w", err)
	}

	c.id, err = nodeid.Load(c.s.Path("prefix"), c.s.String("node_id"), "", c.log)
	return err
}

func (c *ControlPlane) openAccessLogs(context.Context) error {
	c.logs = accesslog.NewSet(c.s, c.log)
	c.onClose(c.logs.Close)
	return c.logs.OpenListeners("admin", "admin_gui", "status")
}

// loadConfiguration loads the startup file, if any. It then enables the check that the nodes' versions support a write.
func (c *ControlPlane) loadConfiguration(ctx context.Context) error {
	if err := c.loadDeclarativeConfig(ctx, openStartupFile); err != nil {
		return err
	}
	c.o.ranFromFile = false

	if !c.s.Bool("cluster_allow_unsupported") { // only now, so that an old node cannot fail the start
		c.skew.Groups = c.nodes.Lacking
	}
	return nil
}

func (c *ControlPlane) openListeners(ctx context.Context) error {
	if err := c.checkAdminListeners(); err != nil {
		return err
	}
	if err := c.listen(ctx); err != nil {
		return err
	}
	return c.listenWebhook() //nolint:contextcheck // opening a socket does not block
}
