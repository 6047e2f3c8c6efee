// Package dataplane assembles a data plane from its settings: the disk cache, the plan (the compiled
// configuration), the proxy and its listeners, the control plane client and the status API. It controls
// the order of startup and shutdown: the cached configuration is restored before the control plane is
// dialed, and clients are drained before the components that serve them close. The behavior of each
// component is in its own package.
package dataplane

import (
	"context"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/controlclient"
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/crashloop"
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/identity"
	"github.com/sluice-gateway/sluice/dataplane/internal/configsync/peer"
	"github.com/sluice-gateway/sluice/dataplane/internal/metering/counters"
	"github.com/sluice-gateway/sluice/dataplane/internal/metering/usage"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/geoip"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/pluginhost"
	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/requestlog"
	"github.com/sluice-gateway/sluice/dataplane/internal/sandbox"
	"github.com/sluice-gateway/sluice/dataplane/internal/server"
	"github.com/sluice-gateway/sluice/dataplane/internal/server/status"
	"github.com/sluice-gateway/sluice/dataplane/internal/upstream/balancer"
	"github.com/sluice-gateway/sluice/shared/base/memlimit"
	"github.com/sluice-gateway/sluice/shared/base/version"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/plugins/pluginset"
	"github.com/sluice-gateway/sluice/shared/process/accesslog"
	"github.com/sluice-gateway/sluice/shared/process/lifecycle"
	"github.com/sluice-gateway/sluice/shared/process/listen"
	"github.com/sluice-gateway/sluice/shared/process/logging"
	"github.com/sluice-gateway/sluice/shared/process/nodeid"
	"github.com/sluice-gateway/sluice/shared/process/procmetrics"
	"github.com/sluice-gateway/sluice/shared/process/resolver"
	"github.com/sluice-gateway/sluice/shared/process/serverblock"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/process/tlssource"
	"github.com/sluice-gateway/sluice/shared/ratelimit/lease"
	"github.com/sluice-gateway/sluice/shared/runtimes/wasm"
	"github.com/sluice-gateway/sluice/shared/secrets/vault"
)

// Options configures a DataPlane.
type Options struct {
	Settings *settings.Settings
	// Registry holds the node's plugins; nil means plugins.Bundled. The control plane needs the same
	// plugins.
	Registry *plugins.Registry
	// StopTimeout limits how long shutdown waits for requests; 0 means
	// nginx_main_worker_shutdown_timeout.
	StopTimeout time.Duration
	// Logger receives log messages; nil discards them.
	Logger hclog.Logger
	// InProcess, if set, is used instead of the control plane address in the settings.
	InProcess InProcess
}

// DataPlane is one proxy node. New validates the settings and opens its resources, and Run serves
// traffic.
type DataPlane struct {
	o   Options
	s   *settings.Settings
	log hclog.Logger

	id, hostname string
	closers      []func() error // in opening order
	tls          *tlssource.Set
	auth         *clusterAuth
	peers        *peer.Node // nil when peers are disabled
	peerServers  []lifecycle.Actor

	// roots returns the system CAs with those of lua_ssl_trusted_certificate, and upstreamRoots those that verify
	// upstreams. A nil pool means the system CAs.
	roots, upstreamRoots func() *x509.CertPool
	// pluginRoots verify the servers that plugins and Lua code call; nil means the system CAs.
	pluginRoots *x509.CertPool
	// connectProxyRoots verify proxy_server; nil means the system CAs.
	connectProxyRoots atomic.Pointer[x509.CertPool]
	// directives holds the settings whose nginx directives apply. A reload replaces it.
	directives atomic.Pointer[settings.Settings]

	registry        *plugins.Registry
	host            *pluginhost.Host
	resolver        *resolver.Resolver
	balancer        *balancer.Balancer
	upstreamCert    *balancer.ClientCertificate // for upstream connections; nil without client_ssl
	plans           *plan.Builder
	vaults          *vault.Vaults
	filters         *wasm.Runtime // nil when wasm is off
	budgets         budgets
	conns           connLimiters
	proxy           *proxy.Proxy
	recent          *requestlog.Buffer // nil if debug_requests_max is 0
	countries       *geoip.Database    // nil without geoip_database
	countryUse      countryUse
	server          *server.Server
	client          *controlclient.Client
	logLevel        *logging.Switch
	purgeLuaCache   func(workspace, key string)
	crashGuard      *crashloop.Guard
	logs            *accesslog.Set
	counters        *counters.Set // nil when traffic is not reported
	meter           *usage.Meter  // likewise
	outbox          *usage.Outbox // likewise
	quotaResets     *usage.Resets
	leases          *lease.Node
	sharedRedis     sharedRedisWatch
	status          *status.Handler
	statusListeners []listen.HTTP
	// statusGuard applies the nginx directives of status_listen.
	statusGuard serverblock.Guard
	// sandbox is nil except in RunCases.
	sandbox *sandbox.Sandbox
}

// New opens the node's files and listeners. Its errors name the invalid setting. The caller must call
// Run or Close.
func New(o Options) (*DataPlane, error) {
	if o.Settings == nil {
		return nil, errors.New("data plane needs settings")
	}
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Registry == nil {
		o.Registry = plugins.Bundled()
	}

	addSecondProcessor()
	d := &DataPlane{o: o, s: o.Settings, log: o.Logger, tls: tlssource.New(o.Settings, o.Logger.Named("tls"))}
	if err := d.open(); err != nil {
		return nil, errors.Join(err, d.Close())
	}
	d.reportInProcess()
	return d, nil
}

// ID returns the node's UUID.
func (d *DataPlane) ID() string { return d.id }

// Close closes what New opened, in reverse order. Run calls it before returning.
func (d *DataPlane) Close() error {
	var errs []error
	for _, closeFn := range slices.Backward(d.closers) {
		errs = append(errs, closeFn())
	}
	d.closers = nil
	return errors.Join(errs...)
}

func (d *DataPlane) onClose(fn func() error) { d.closers = append(d.closers, fn) }

func (d *DataPlane) open() error {
	prefix := d.s.Path("prefix")
	if err := os.MkdirAll(prefix, 0o750); err != nil {
		return fmt.Errorf("prefix: %w", err)
	}
	unlock, err := lifecycle.Lock(prefix, "sluice-dataplane", d.log)
	if err != nil {
		return err
	}
	d.onClose(unlock)

	if err := d.openConnLimiters(); err != nil {
		return err
	}
	if err := d.openResolver(); err != nil {
		return err
	}

	if d.hostname, err = os.Hostname(); err != nil {
		return fmt.Errorf("read hostname: %w", err)
	}
	if d.id, err = nodeid.Load(prefix, d.s.String("node_id"), identity.NodeID(prefix), d.log); err != nil {
		return err
	}

	if d.registry, err = plugins.Load(context.Background(), d.o.Registry, d.s, d.log); err != nil {
		return err
	}
	lb, err := d.openPlanBuilder(d.registry)
	if err != nil {
		return err
	}

	if err := d.openProxy(lb); err != nil {
		return err
	}
	if err := d.openControlClient(prefix, d.registry, d.host); err != nil {
		return err
	}
	if err := d.openServer(prefix); err != nil {
		return err
	}
	return d.openStatus()
}

// openPlanBuilder creates the plan builder and the components that outlive a plan: vaults, Lua VMs, Wasm
// filters, the plugin host and the balancer.
func (d *DataPlane) openPlanBuilder(registry *plugins.Registry) (*balancer.Balancer, error) {
	kinds := entity.NewKinds(entity.Options{
		Flavor:       entity.Flavor(d.s.String("router_flavor")),
		Plugins:      registry.Schema,
		PartialSlots: registry.PartialSlots(),
		Extra:        registry.Entities(),
	})

	if err := d.followUpstreamTLS(); err != nil {
		return nil, err
	}
	if err := d.followPluginRoots(); err != nil {
		return nil, err
	}
	if err := d.followConnectProxyRoots(); err != nil {
		return nil, err
	}
	roots := d.roots()
	d.vaults = vault.New(vault.Options{
		Settings:     d.s.Vault,
		Own:          d.s,
		TrustedRoots: roots,
		Starting:     d.isStarting,
		EnvPrefix:    d.s.String("vault_env_prefix"),
		FilePath:     d.s.Path("vault_file_path"),
		Logger:       d.log.Named("vault"),
	})

	luaPool, err := d.openLuaPool(registry, kinds)
	if err != nil {
		return nil, err
	}
	if err := d.openFilters(roots); err != nil { // before the host, so that they are closed after it
		return nil, err
	}
	d.leases, err = d.openLeases() // before the host, for the same reason
	if err != nil {
		return nil, err
	}

	host := pluginhost.New(pluginhost.Options{
		Leases:           d.leases,
		LastQuotaReset:   d.openQuotaResets(),
		Lua:              luaPool,
		AlwaysVerify:     d.s.Bool("tls_certificate_verify"),
		AuthCacheSize:    authCacheSize(d.s, memlimit.Limit()),
		Limits:           pluginLimits(d.s, memlimit.Limit()),
		MaxRateLimitKeys: d.s.RateLimitKeys(memlimit.Limit()),
		NodeID:           d.id,
		CacheSize:        d.cacheSize(),
		BodyBuffer:       d.s.Size("client_body_buffer_size"),
		TrustedRoots:     d.pluginRoots,
		OwnFile:          d.s.OwnFile,
		Logger:           d.log.Named("plugin"),
		Control:          d.controlOf,
	})
	d.host = host
	d.onClose(host.Close)

	lb := balancer.New(balancer.Options{
		Resolver:          d.resolver,
		Labels:            d.s.Labels("cluster_dp_labels"),
		TrustedRoots:      d.upstreamRoots,
		ClientCertificate: d.upstreamCert,
		Logger:            d.log.Named("balancer"),
	})
	d.balancer = lb
	d.onClose(func() error { lb.Close(); return nil })

	options := plan.Options{
		Lua:               luaPool,
		Filters:           d.filters,
		VerifyUpstreams:   d.s.Bool("nginx_proxy_proxy_ssl_verify"),
		ClientCertificate: d.upstreamCert,
		AlwaysVerify:      d.s.Bool("tls_certificate_verify"),
		VerifyDepth:       new(d.s.Int("nginx_proxy_proxy_ssl_verify_depth")),
		Flavor:            entity.Flavor(d.s.String("router_flavor")),
		Sockets:           serverSockets{d},
		Kinds:             kinds,
		Plugin:            findPlugin(registry),
		Definer:           d.definer(),
		Bundled:           registry.Bundled(),
		Host:              host,
		Balancer:          lb,
		TrustedRoots:      d.upstreamRoots,
		Secrets:           d.vaults,
		Logger:            d.log.Named("plan"),
	}
	if d.sandbox != nil {
		d.sandbox.ConfigurePlans(registry.Set, &options)
	}
	d.plans = plan.New(options)
	return lb, nil
}

// controlOf returns a plugin's client of the control plane. d.client is set before any plugin config is built.
func (d *DataPlane) controlOf(plugin string) pdk.Control {
	if d.sandbox != nil {
		return d.sandbox.Control(plugin)
	}
	return d.client.Control(plugin)
}

// definer returns a loader of the plugins that a configuration defines.
func (d *DataPlane) definer() *pluginset.Definer {
	return pluginset.NewDefiner(d.registry.Set, d.registry.LoadUploaded)
}

func findPlugin(r *plugins.Registry) func(name string) (*pdk.Plugin, bool) {
	return func(name string) (*pdk.Plugin, bool) {
		p := r.ByName(name)
		return p, p != nil
	}
}

// Run serves traffic until ctx is done, and then drains connections.
func (d *DataPlane) Run(ctx context.Context) error {
	defer func() {
		if err := d.Close(); err != nil {
			d.log.Warn("closing", "error", err)
		}
	}()

	d.saveCrashOutput()
	// Load the cached configuration before contacting the control plane.
	d.client.Restore(ctx)

	group := lifecycle.Group{StopTimeout: d.gracePeriod(), Logger: d.log}
	group.Add(lifecycle.Func("vaults", d.watchSecrets))              //nolint:contextcheck // actors are stopped by Interrupt, in order
	group.Add(lifecycle.Func("held-back entities", d.retryHeldBack)) //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("memory", d.reclaimMemory))             //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("memory monitor", d.watchMemory))       //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("TLS settings", d.tls.Run))             //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("shared Redis", d.sharedRedis.run))     //nolint:contextcheck // same reason as above
	if d.countries != nil {
		group.Add(lifecycle.Func("countries", d.countries.Run)) //nolint:contextcheck // actors are stopped by Interrupt, in order
	}
	if d.auth.issued != nil {
		group.Add(lifecycle.Func("identity", d.auth.issued.Run)) //nolint:contextcheck // actors are stopped by Interrupt, in order
	}

	group.Add(lifecycle.Func("control client", d.client.Run)) //nolint:contextcheck // actors are stopped by Interrupt, in order
	group.Add(lifecycle.Func("allowances", d.followCounters)) //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("plugins", d.host.Run))          //nolint:contextcheck // same reason as above
	group.Add(d.lastDelivery())
	if d.counters != nil {
		d.outbox = usage.OpenOutbox(d.meter, filepath.Join(d.s.Path("prefix"), "usage-outbox"), d.log.Named("usage"))
		group.Add(lifecycle.Func("traffic counters", d.counters.Run)) //nolint:contextcheck // same reason as above
		group.Add(lifecycle.Func("usage", d.reportUsage))             //nolint:contextcheck // same reason as above
	}
	for _, actor := range d.peerServers {
		group.Add(actor)
	}

	var statusAPI http.Handler = d.status
	if d.s.Bool("status_pprof") {
		statusAPI = procmetrics.WithProfiles(ctx, statusAPI)
	}
	for _, l := range d.statusListeners {
		server := &http.Server{
			Protocols:         l.Protocols(),
			Handler:           d.statusGuard.Handler(statusAPI),
			ConnContext:       status.ConnContext,
			ReadHeaderTimeout: 10 * time.Second,
			IdleTimeout:       time.Minute,
			MaxHeaderBytes:    statusMaxHeader,
		}
		group.Add(lifecycle.HTTP("status listener", d.logs.Attach("status", server, nil), l))
	}

	group.Add(lifecycle.Actor{
		Name: "proxy listeners",
		Execute: func() error {
			if d.o.InProcess != nil {
				d.awaitFirstSync(ctx)
			}
			return d.server.Serve() //nolint:contextcheck // actors are stopped by Interrupt
		},
		Interrupt: d.drain,
	})

	d.log.Info("data plane started",
		"node_id", d.id, "version", version.Sluice(), "proxy", fmt.Sprint(d.server.Addrs()), "revision", d.client.Status().Position.Revision)
	return group.Run(ctx)
}

// Reload reopens the access logs and rereads the TLS settings and the nginx directives. Anything that
// fails to load keeps its previous value.
func (d *DataPlane) Reload() error {
	s, err := d.s.Reread()
	if err == nil {
		d.directives.Store(s)
	}
	if err = errors.Join(err, d.tls.Reload(), d.logs.Reopen()); err == nil {
		d.log.Info("logs reopened and certificates reloaded")
	}
	return errors.Join(err, d.registry.CheckFilesUnchanged())
}
