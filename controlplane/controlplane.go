// Package controlplane assembles a control plane from the store, the catalog, the hub with its gRPC
// server, the Admin API and the listeners. It defines the startup and shutdown order: nothing listens
// until the store is open and verified, and the store closes last. It only wires components together
// according to the settings.
package controlplane

import (
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/base/memlimit"
	"github.com/sluice-gateway/sluice/shared/base/version"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/process/lifecycle"
	"github.com/sluice-gateway/sluice/shared/process/settings"
)

// Options configures a control plane.
type Options struct {
	Settings *settings.Settings
	// Registry holds the plugins that can be configured; nil means plugins.Bundled. The data planes
	// need the same plugins.
	Registry *plugins.Registry
	// StopTimeout bounds how long requests and nodes are drained; 0 means 10s.
	StopTimeout time.Duration
	// Logger receives the control plane's logs; nil discards them.
	Logger hclog.Logger

	// ranFromFile is state.RanFromFile until the startup file is loaded. A check passes it on to its copy of the store.
	ranFromFile bool
}

// New opens the store and the listeners. Its errors name the invalid setting. The caller must call
// Run, Close or Abort.
func New(ctx context.Context, o Options) (*ControlPlane, error) {
	if o.Settings == nil {
		return nil, errors.New("control plane needs settings")
	}
	memlimit.Limit() // sets Go's soft memory limit, once per process

	c := newWithDefaults(o)
	if err := c.open(ctx); err != nil {
		return nil, errors.Join(err, c.Abort())
	}
	return c, nil
}

// open runs the stages of the start. Each one may use what those before it have opened.
func (c *ControlPlane) open(ctx context.Context) error {
	return runStages(ctx,
		c.prepareProcess,    // DNS and trusted CAs
		c.awaitStore,        // waits for PostgreSQL
		c.openCatalog,       // the store, the plugins and the rules for writes
		c.identify,          // the host name and node ID
		c.openTokens,        // admin tokens
		c.openLogins,        // admin accounts
		c.openCluster,       // what the control planes of a cluster share
		c.openHub,           // the configuration stream
		c.openMembers,       // the data planes' certificates
		c.openKubernetes,    // the controller
		c.openAlerts,        // alert_webhook_url
		c.openAdmin,         // the Admin API
		c.openAccessLogs,    // of the listeners below
		c.loadConfiguration, // declarative_config
		c.openListeners,     // nothing listens before this
		c.claimStore,        // keeps releases before the last one out; late, so that a refused start leaves them the store
		c.openElection,      // among stateless control planes
		c.joinCluster,       // announces this control plane
	)
}

// Run serves until ctx is done, then shuts down gracefully.
func (c *ControlPlane) Run(ctx context.Context) error {
	defer func() {
		if err := c.Close(); err != nil {
			c.log.Error("closing", "error", err)
		}
	}()

	// The actors stop in reverse order.
	group := &lifecycle.Group{StopTimeout: c.o.StopTimeout, Logger: c.log}
	c.addWorkers(group)        //nolint:contextcheck // the group stops its actors, in order
	c.addClusterServers(group) //nolint:contextcheck // same reason as above
	c.addStatusServers(ctx, group)
	c.addManagerServers(group)
	c.addAdminServers(group)

	p, err := c.store.Position()
	if err != nil {
		return err
	}
	c.log.Info("control plane started", "node_id", c.id, "version", version.Sluice(), "revision", p.Revision, "lineage", p.Lineage)

	var scan sync.WaitGroup
	defer scan.Wait()
	scan.Go(func() { c.logCollisions(ctx) })

	return group.Run(ctx)
}

// Close releases the resources that New opened, in reverse order. Run calls it before returning.
func (c *ControlPlane) Close() error {
	var errs []error
	for _, v := range slices.Backward(c.closers) {
		errs = append(errs, v())
	}
	c.closers = nil
	return errors.Join(errs...)
}

// Abort is Close for a start that has failed before Run. It removes the store file if New has created it.
func (c *ControlPlane) Abort() error {
	c.failed = true
	return c.Close()
}

func (c *ControlPlane) onClose(fn func() error) { c.closers = append(c.closers, fn) }
