package controlplane

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/sluice-gateway/sluice/controlplane/internal/admin/manager"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/local"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/identity"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/rpc"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/shared/base/version"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/process/listen"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/runtimes/lua"
	"github.com/sluice-gateway/sluice/shared/schema"
)

// listen opens all listeners.
func (c *ControlPlane) listen(ctx context.Context) error {
	prefix := c.s.Path("prefix")
	err := c.followClusterIdentity(ctx, prefix)
	if err != nil {
		return err
	}

	workspace, err := c.catalog.Get(ctx, entity.Workspaces, catalog.Key{Value: "default"}, catalog.Scope{})
	if err != nil {
		return fmt.Errorf("read default workspace: %w", err)
	}
	c.rpc, err = rpc.New(rpc.Options{ //nolint:contextcheck // the server outlives the start
		Hub:                c.hub,
		Nodes:              c.nodes,
		Requests:           c.nodeRequests,
		Traffic:            c.traffic,
		TLS:                withInProcess(c.clusterTLS()),
		Members:            c.members,
		Audit:              c.audit,
		Usage:              c.usageFailures.Watch(c.coordination.ledger.Usage),
		QuotaResets:        c.quotaResets(),
		Failures:           &c.handshakes,
		DefaultWorkspaceID: schema.GetString(workspace, "id"),
		Replicated:         c.cluster.Shared() || state.Stateless(c.s),
		Version:            version.Sluice(),
		Plugins:            c.registry.Set,
		Logger:             c.log.Named("rpc"),
	})
	if err != nil {
		return err
	}

	if c.localListener, err = local.Listen(prefix); err != nil {
		c.log.Warn("CLI commands cannot reach the running control plane", "error", err)
	} else {
		c.onClose(func() error { _ = c.localListener.Close(); return nil })
	}

	if err := c.followListenerSettings(); err != nil {
		return err
	}

	for _, group := range []struct {
		key    string
		name   string
		server settings.Server
		into   *[]listen.HTTP // nil for the cluster port
	}{
		{"admin_listen", "Admin API", settings.AdminServer, &c.adminListeners},
		{"cluster_listen", "cluster port", settings.ClusterServer, nil},
		{"status_listen", "status API", settings.StatusServer, &c.statusListeners},
		{"admin_gui_listen", "web UI", settings.GUIServer, &c.managerListeners},
	} {
		limiter := newConnLimiter(group.server)
		for _, l := range c.s.Listeners(group.key) {
			listener, err := c.guards[group.server].Listen(l)
			optional := group.server == settings.GUIServer && !c.s.IsSet(group.key)
			if err != nil && optional {
				c.log.Warn("the web UI cannot listen on a default address; set admin_gui_listen", "error", err)
				if l.IP == "0.0.0.0" { // the port may be in use on another address only
					l = settings.DefaultGUIListener()
					listener, err = c.guards[group.server].Listen(l)
				}
			}
			if err != nil && optional {
				continue
			}
			if err != nil {
				return fmt.Errorf("%s: %w", group.key, err)
			}
			c.onClose(func() error { _ = listener.Close(); return nil })

			if group.server == settings.ClusterServer { // no connection limiter here: package rpc has its own
				c.log.Info(group.name+" listening", "address", listener.Addr().String())
				c.clusterListeners = append(c.clusterListeners, c.guards[group.server].Listener(listener, c.log))
				continue
			}

			address := l.URL(listener.Addr())
			served := limiter.Listener(listener)
			if l.TLS {
				served = c.wrapTLS(served, group.server)
			}
			path := strings.Trim(c.s.String("admin_gui_path"), "/")
			if group.server == settings.GUIServer && path != "" && l.Network != "unix" {
				address += "/" + path
			}
			c.log.Info(group.name+" listening", "address", address)
			*group.into = append(*group.into, listen.HTTP{Listener: served, Setting: l})
		}
	}

	if len(c.managerListeners) > 0 {
		c.ui, err = c.newManagerHandler()
	}
	return err
}

// generatedIdentity loads the shared certificate in the prefix, and generates it on the first start.
func (c *ControlPlane) generatedIdentity(ctx context.Context, prefix string) (*clustertls.Identity, error) {
	var id *clustertls.Identity
	var generated bool
	err := state.StoredPair(c.s, c.store, identity.SharedPair, c.log).Open(ctx, func() (_ bool, err error) {
		var certificate, key []byte
		if certificate, key, generated, err = clustertls.Ensure(prefix, time.Now()); err != nil {
			return false, fmt.Errorf(
				"%w; copy the file from a data plane or a backup, or remove the other file too to generate a new pair for all data planes", err,
			)
		}
		id, err = clustertls.Load(clustertls.Shared, certificate, key, nil) // a damaged pair must not reach the store
		return generated, err
	})
	if err != nil {
		return nil, fmt.Errorf("cluster_cert: %w", err)
	}

	if generated && len(c.s.Listeners("cluster_listen")) > 0 {
		c.log.Info("created the cluster certificate: copy both files to the data planes",
			"files", filepath.Join(prefix, "cluster.crt")+", "+filepath.Join(prefix, "cluster.key"))
	}
	return id, nil
}

// uiListeners returns the addresses of admin_gui_listen that are open. Another program may have a default port.
func (c *ControlPlane) uiListeners() (open []settings.Listener) {
	for _, l := range c.managerListeners {
		open = append(open, l.Setting)
	}
	return open
}

// newManagerHandler returns the handler for admin_gui_listen.
func (c *ControlPlane) newManagerHandler() (http.Handler, error) {
	o := manager.Options{
		Path:    c.s.String("admin_gui_path"),
		APIURL:  c.s.String("admin_gui_api_url"),
		URLs:    c.s.List("admin_gui_url"),
		Auth:    c.logins.Method(),
		Version: version.Sluice(),
	}
	for _, l := range c.s.Listeners("admin_listen") {
		if l.TLS && o.SecurePort == 0 {
			o.SecurePort = l.Port
		} else if !l.TLS && o.Port == 0 {
			o.Port = l.Port
		}
	}
	return manager.New(o)
}

// newLuaPool returns a pool that compiles users' Lua code for validation without running it.
func (c *ControlPlane) newLuaPool() (*lua.Pool, error) {
	mode, _ := lua.ParseMode(c.s.String("untrusted_lua")) // already validated by the settings package
	return lua.NewPool(lua.Options{Machines: 1, Sandbox: lua.Sandbox{Mode: mode}})
}
