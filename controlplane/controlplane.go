// Package controlplane assembles a control plane from the store, the catalog, the hub with its gRPC
// server, the Admin API and the listeners. It defines the startup and shutdown order: nothing listens
// until the store is open and verified, and the store closes last. It only wires components together
// according to the settings.
package controlplane

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/login"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/node"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/migrate/kongdb"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/dialect"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/filters"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/hashmemo"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/handshake"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/intake"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/lostwrites"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/rpc"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/snapshot"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/standing"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/election"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout"
	"github.com/sluice-gateway/sluice/controlplane/internal/state"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
	"github.com/sluice-gateway/sluice/shared/accesslog"
	"github.com/sluice-gateway/sluice/shared/condition"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/expression"
	"github.com/sluice-gateway/sluice/shared/lifecycle"
	"github.com/sluice-gateway/sluice/shared/logging"
	"github.com/sluice-gateway/sluice/shared/memlimit"
	"github.com/sluice-gateway/sluice/shared/nodeid"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/procmetrics"
	"github.com/sluice-gateway/sluice/shared/resolver"
	"github.com/sluice-gateway/sluice/shared/schema"
	"github.com/sluice-gateway/sluice/shared/serverblock/listen"
	"github.com/sluice-gateway/sluice/shared/settings"
	"github.com/sluice-gateway/sluice/shared/tlsutil"
	"github.com/sluice-gateway/sluice/shared/tlsutil/tlssource"
	"github.com/sluice-gateway/sluice/shared/version"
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
}

// ControlPlane is a control plane instance. New does all initialization that can fail, and Run serves.
type ControlPlane struct {
	o   Options
	s   *settings.Settings
	log hclog.Logger

	id, hostname string
	closers      []func() error // in the order in which the resources were opened
	// failed makes Close remove a store that this control plane has created.
	failed bool
	// startPosition is the store's position once the startup file, if any, is loaded.
	startPosition store.Position
	startup       startupFileState

	store        store.Store
	storeRecord  *standing.Record // nil with database = off, and in a command
	batches      *batch.Store
	guard        *rollout.Guard
	rollouts     *rollout.Manager
	skew         skew.Guard
	hashes       *hashmemo.Memo
	kinds        *entity.Kinds
	catalog      *catalog.Catalog
	declarative  *declarative.Service
	collisions   *isolation.Scanner
	problems     *problems.Checker
	lostWrites   *lostwrites.Finder
	audit        *audit.Log // nil when audit_log is off
	tokens       *access.Directory
	logins       *login.Service // nil when admins cannot log in
	nodes        *nodelist.List
	hub          *hub.Hub
	members      members
	rpc          *rpc.Server
	nodeRequests *intake.NodeRequestHandler
	traffic      *traffic.Replica
	filters      *filters.Filters       // nil when wasm is off
	kubernetes   *kubernetes.Controller // nil when kubernetes_controller is off
	elector      *election.Elector      // nil without kubernetes_lease
	webhooks     []lifecycle.Actor
	admin        *admin.API
	proxy        atomic.Pointer[node.Proxy] // nil without a data plane in this process
	logs         *accesslog.Set
	ui           http.Handler // serves admin_gui_listen; nil when that is off

	cluster      *cluster.Cluster
	coordination coordination
	pool         *pgpool.Pool // the store's connections; nil without PostgreSQL
	// ignoredStoreOptions describes the options of store_url that have no effect.
	ignoredStoreOptions []string
	kongWatcher         *kongdb.Watcher // nil without use_kong_database
	// luaPlugins names the enabled plugins that are written in Lua.
	luaPlugins []string

	adminListeners, statusListeners, managerListeners []listen.HTTP
	clusterListeners                                  []net.Listener
	localListener                                     net.Listener // Unix socket for CLI commands; nil if it could not be opened
	guards                                            serverGuards
	certificates                                      atomic.Pointer[[]tls.Certificate] // for listeners with the ssl flag

	tls          *tlssource.Set
	roots        *x509.CertPool                    // of lua_ssl_trusted_certificate at the start
	identity     atomic.Pointer[tlsutil.Identity]  // of cluster_listen
	directives   atomic.Pointer[settings.Settings] // those whose nginx directives apply; a reload replaces it
	expiredNodes tlssource.Refusals
	handshakes   handshake.Failures

	pluginCheck pluginCheck

	// wrapStore, if set, lets a test observe every use of the store.
	wrapStore func(store.Store) store.Store
}

// StoreFile is the name of the store file in the prefix directory.
const StoreFile = state.StoreFile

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

// newWithDefaults returns an unopened ControlPlane with defaults applied to the options.
func newWithDefaults(o Options) *ControlPlane {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	if o.Registry == nil {
		o.Registry = plugins.Bundled()
	}
	if o.StopTimeout == 0 {
		o.StopTimeout = 10 * time.Second
	}
	return &ControlPlane{o: o, s: o.Settings, log: o.Logger, tls: tlssource.New(o.Settings, o.Logger.Named("tls"))}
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

func (c *ControlPlane) open(ctx context.Context) error {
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
	if err := c.awaitDatabase(ctx, c.s.Duration("store_startup_wait")); err != nil {
		return err
	}
	if c.storeRecord, err = state.OpenRecord(c.s); err != nil {
		return err
	}
	registry, writeStore, err := c.openCatalog(ctx)
	if err != nil {
		return err
	}
	prefix := c.s.Path("prefix")
	if c.hostname, err = os.Hostname(); err != nil {
		return fmt.Errorf("read hostname: %w", err)
	}
	if c.id, err = nodeid.Load(prefix, c.s.String("node_id"), "", c.log); err != nil {
		return err
	}
	if err := c.openTokens(ctx, writeStore, prefix); err != nil {
		return err
	}
	if err := c.openLogins(ctx); err != nil {
		return err
	}
	if err := c.openCluster(ctx); err != nil {
		return err
	}
	if err := c.openHub(registry); err != nil {
		return err
	}
	if err := c.openMembers(ctx, writeStore); err != nil {
		return err
	}
	if err := c.openKubernetes(registry); err != nil {
		return err
	}
	if err := c.openAdmin(c.kinds, registry); err != nil { //nolint:contextcheck // not tied to the startup context
		return err
	}
	c.logs = accesslog.NewSet(c.s, c.log)
	c.onClose(c.logs.Close)
	if err := c.logs.OpenListeners("admin", "admin_gui", "status"); err != nil {
		return err
	}
	if err := c.loadDeclarativeConfig(ctx, openStartupFile); err != nil {
		return err
	}
	if c.startPosition, err = c.store.Position(); err != nil {
		return err
	}
	if !c.s.Bool("cluster_allow_unsupported") { // only now, so that an old node cannot fail the start
		c.skew.Groups = c.nodes.Lacking
	}
	if err := c.checkAdminListeners(); err != nil {
		return err
	}
	if err := c.listen(ctx, prefix, registry); err != nil {
		return err
	}
	if err := c.listenWebhook(); err != nil { //nolint:contextcheck // opening a socket does not block
		return err
	}
	if err := c.openElection(); err != nil {
		return err
	}
	return c.joinCluster(ctx)
}

// openCatalog opens the store and the components that write configuration to it. It returns the plugin
// registry and the wrapped store that all writes must go through.
func (c *ControlPlane) openCatalog(ctx context.Context) (*plugins.Registry, store.Store, error) {
	prefix := c.s.Path("prefix")
	if err := os.MkdirAll(prefix, 0o750); err != nil {
		return nil, nil, fmt.Errorf("prefix: %w", err)
	}
	unlock, err := lifecycle.Lock(prefix, state.LockName, c.log)
	if err != nil {
		return nil, nil, err
	}
	c.onClose(unlock)
	if err := c.copyKongDatabase(ctx); err != nil {
		return nil, nil, err
	}
	var created state.NewFiles
	c.store, created, err = state.OpenOrCreate(ctx, c.s, c.storeRecord, c.log.Named("store"))
	if err != nil {
		return nil, nil, err
	}
	c.onClose(c.store.Close)
	c.onClose(func() error {
		if c.failed {
			return created.Remove()
		}
		return nil
	})
	c.pool = state.Pool(c.store)
	if c.wrapStore != nil {
		c.store = c.wrapStore(c.store)
	}
	enabled, err := plugins.Load(ctx, c.o.Registry, c.s, c.log)
	if err != nil {
		return nil, nil, err
	}
	registry, rules, err := c.openFilters(enabled) //nolint:contextcheck // not tied to the startup context
	if err != nil {
		return nil, nil, err
	}
	kinds := entity.NewKinds(entity.Options{
		Filters: rules, Flavor: entity.Flavor(c.s.String("router_flavor")), Plugins: registry.Schema, PartialSlots: registry.PartialSlots(),
		Expression: condition.Validate, ExpressionHints: expression.Hints,
		ConditionHints: condition.Hints, ExpressionRegexSize: condition.RegexSize, Extra: registry.Entities(),
	})
	enabled.ExplainMissing(kinds)
	c.kinds = kinds
	c.luaPlugins = enabled.LuaOptions().Plugins
	if err := c.openKongWatcher(ctx); err != nil {
		return nil, nil, err
	}
	c.skew.Checker = skew.NewChecker(kinds, enabled.Set)
	key, err := c.s.AESKey("store_encryption_key")
	if err != nil {
		return nil, nil, err
	}
	c.hashes = hashmemo.Open(filepath.Join(prefix, hashMemoFile), key)
	writeStore, err := c.openAudit(kinds, registry.Set)
	if err != nil {
		return nil, nil, err
	}
	luaPool, err := c.newLuaPool()
	if err != nil {
		return nil, nil, err
	}
	c.pluginCheck.build = catalog.PluginLoadCheck(registry.Set, luaPool)
	if err := c.store.View(ctx, c.pluginCheck.readStored); err != nil {
		return nil, nil, fmt.Errorf("read plugins: %w", err)
	}
	c.catalog, err = catalog.New(ctx, catalog.Options{
		Dialect: dialect.Of(c.s.String("kong_version")), OlderRouteWins: entity.Flavor(c.s.String("router_flavor")) == entity.Traditional,
		Store: writeStore, Kinds: kinds, Plugins: registry.Set, Hashes: c.hashes, Check: c.pluginCheck.check, RequireTLSVerify: c.s.Bool("tls_certificate_verify"),
		HashAPIKeys: c.s.Bool("hash_api_keys"), CanRefuse: catalog.RefusingPlugins(registry.Set), OnConfirm: c.confirmStore,
		ProtectManaged: c.s.Bool("kubernetes_controller"), GatewayPorts: kubernetes.GatewayPorts(c.s), Logger: c.log.Named("catalog"),
	})
	if err != nil {
		return nil, nil, err
	}
	c.guard.Catalog = c.catalog
	if err := c.catalog.RepairOrphans(ctx); err != nil { // a store that refuses writes must not prevent a start
		c.log.Warn("cannot yet delete the entities that refer to deleted ones", "error", err)
	}
	c.declarative = declarative.New(declarative.Options{Catalog: c.catalog, Kinds: kinds, Plugins: registry.Set, DBLess: c.s.String("database") == "off", Logger: c.log})
	return registry, writeStore, nil
}

// routingKinds are the entity kinds that affect how requests are handled. A node that does not
// understand an entity of these kinds must reject the update instead of ignoring the entity.
var routingKinds = []string{"services", "routes", "upstreams", "targets", "consumers", "plugins", "filter_chains", "certificates", "snis", "listeners", "route_backends"}

// snapshotKinds returns the streamed kinds, and then those that the store has of plugins that are not enabled. The root
// hash covers these too, so a node would refuse a snapshot without them.
func (c *ControlPlane) snapshotKinds() ([]string, error) {
	kinds := c.catalog.StreamedKinds()
	err := c.store.ViewCached(func(tx store.Tx) error {
		for _, kind := range tx.Kinds() {
			if !slices.Contains(kinds, kind) {
				kinds = append(kinds, kind)
			}
		}
		return nil
	})
	return kinds, err
}

func (c *ControlPlane) openHub(registry *plugins.Registry) error {
	encoder, err := rpc.NewEncoder(routingKinds)
	if err != nil {
		return err
	}
	kinds, err := c.snapshotKinds()
	if err != nil {
		return err
	}
	source, err := snapshot.New(snapshot.Options{
		Store: c.store, Encoder: encoder, Kinds: kinds, Overlay: c.guard.Overlay, WasStaged: rollout.WasStaged,
		Declared: c.s.String("database") == "off" || state.StartupFileOf(c.s).Role == state.FileOverwrites,
	})
	if err != nil {
		return err
	}
	c.nodes, err = nodelist.New(nodelist.Options{
		Store: c.store, Cluster: c.cluster, ControlPlane: c.id, Skew: c.skew.Checker,
		PurgeDelay: c.s.Duration("cluster_data_plane_purge_delay"), Logger: c.log.Named("hub"),
	})
	if err != nil {
		return err
	}
	c.hub, err = hub.New(hub.Options{
		Store: c.store, Record: c.storeRecord, Source: source, Nodes: c.nodes, Cluster: c.cluster, Skew: c.skew.Checker, AwaitsFirstLoad: c.awaitsFirstLoad,
		Admit: c.admitNode, Stateless: state.Stateless(c.s), Caches: describeCaches(), Logger: c.log.Named("hub"),
	})
	if err != nil {
		return err
	}
	c.traffic = traffic.NewReplica(traffic.New(traffic.Options{MaxBytes: c.s.Size("traffic_memory")}), c.cluster)
	c.rollouts = rollout.New(rollout.Options{Store: c.guard, Traffic: c.traffic.Store, Fleet: c.nodes.Statuses, Logger: c.log.Named("rollout")})
	c.nodeRequests, err = intake.New(intake.Options{
		Catalog: c.catalog, Hub: c.hub, Nodes: c.nodes, Plugins: registry.Set, Leases: c.coordination.leases, Kinds: c.kinds, TrustedRoots: c.roots,
		Cluster: c.cluster, Logger: c.log.Named("intake"),
	})
	return err
}

func (c *ControlPlane) openAdmin(kinds *entity.Kinds, registry *plugins.Registry) error {
	var entities catalog.API = c.catalog
	dbless := c.s.String("database") == "off"
	if dbless {
		entities = catalog.ReadOnly(entities)
	}
	enabledHeaders := c.s.List("headers")
	has := func(names ...string) bool {
		return slices.ContainsFunc(enabledHeaders, func(h string) bool { return slices.Contains(names, strings.ToLower(h)) })
	}
	revisions, err := history.New(history.Options{
		Store: c.store, Kinds: catalog.StoredKinds(kinds, registry.Set),
		Mask: func(kind string, o schema.Object) (schema.Object, []string) { return audit.Mask(kinds, kind, o) },
	})
	if err != nil {
		return err
	}
	c.collisions = &isolation.Scanner{Store: c.store}
	c.lostWrites = lostwrites.New(lostwrites.Options{
		Store: c.store, Fleet: c.fleet(), Kinds: c.catalog.StreamedKinds(), Traits: registry.DeclaredEntity, Logger: c.log.Named("store"),
	})
	if pg := state.Postgres(c.store); pg != nil {
		pg.OnLostWrites(c.lostWrites.Witness)
	}
	checks := c.configurationChecks(registry)
	checks.Nodes = c.nodes.Nodes
	checks.ControlPlanes = c.cluster.Members
	checks.OverwrittenBy = c.overwrittenBy
	checks.ReloadFailed = c.startup.reloadFailed.Load
	checks.Traffic = c.traffic.Store
	checks.Collisions = c.collisions
	checks.LostWrites = c.lostWrites
	checks.StoreDir = c.s.Path("prefix")
	checks.Kubernetes = c.kubernetesStatus
	checks.IgnoredStoreOptions = c.ignoredStoreOptions
	checks.Stateless = state.Stateless(c.s)
	checks.StoreIdentity = c.hub.StoreIdentity
	checks.QuotaEvictedAt = c.quotaEvictedAt
	if c.kongWatcher != nil {
		checks.KongDifference = c.kongWatcher.Difference
	}
	c.problems = problems.New(checks)
	c.admin, err = admin.New(admin.Options{
		HideServer: !has("server_tokens", "server"), HideLatency: !has("latency_tokens", "x-kong-admin-latency"),
		Catalog: entities, Kinds: kinds, Plugins: registry.Set, Filters: c.filters, Fleet: c.fleet(), NodeRequests: c.nodeRequests, Traffic: c.traffic.Store, History: revisions, Declarative: c.declarative, DBLess: dbless,
		Tokens: c.tokens, Logins: c.logins, Members: c.members, EnforceTokens: c.s.Bool("enforce_rbac"), TokenHeader: c.s.String("rbac_auth_header"), Audit: c.audit,
		Configuration: c.s.Configuration, Position: c.latestPosition, Dialect: dialect.Of(c.s.String("kong_version")),
		Fitness: c.checkFitness, Health: func() error { return c.store.Health().Unavailable }, WriteError: func() error { return c.store.Health().LastWrite },
		LogLevel: logging.LevelOf(c.log, c.s.String("log_level")), NodeID: c.id, Hostname: c.hostname,
		Server: "sluice/" + version.Sluice(), AllowedOrigins: c.s.List("admin_gui_url"), MaxBody: zeroAsUnlimited(c.s.Size("nginx_admin_client_max_body_size")),
		MaxConfig:  max(admin.DefaultMaxConfig, c.s.Size("nginx_admin_client_max_body_size")),
		Collisions: c.collisions, Batches: c.batches, Rollouts: c.rollouts, ControlPlanes: c.cluster.Members, Logger: c.log.Named("admin"),
		Cluster: c.cluster, Proxy: c.proxy.Load, WaitInProcess: c.s.SingleProcess() && c.s.String("worker_consistency") == "strict",
		WriteWarnings: state.StartupFileOf(c.s).WriteWarnings(), FleetWarnings: c.fleetWarnings, Release: c.releaseNodes,
		Usage: c.usageOptions(), Problems: c.problems, AppendMetrics: func(b []byte) []byte {
			return c.problems.AppendMetrics(c.appendKubernetesMetrics(c.tls.AppendMetrics(b)))
		},
	})
	if err != nil {
		return err
	}
	c.onClose(func() error { c.admin.Close(); return nil })
	return nil
}

// zeroAsUnlimited converts a size setting of 0, which means no limit, to an unreachably large size.
func zeroAsUnlimited(n int64) int64 {
	if n == 0 {
		return 1 << 50
	}
	return n
}

// readHeaderTimeout limits the time to read request headers.
const readHeaderTimeout = 30 * time.Second

// Run serves until ctx is done, then shuts down gracefully.
func (c *ControlPlane) Run(ctx context.Context) error {
	defer func() {
		if err := c.Close(); err != nil {
			c.log.Error("closing", "error", err)
		}
	}()
	group := lifecycle.Group{StopTimeout: c.o.StopTimeout, Logger: c.log}
	if c.audit != nil {
		group.Add(lifecycle.Func("audit log", c.audit.Run)) //nolint:contextcheck // actors are stopped by Interrupt, in order
	}
	group.Add(lifecycle.Func("node list", c.nodes.Run))        //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("hub", c.hub.Run))                //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("cluster", c.runCluster))         //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("lost writes", c.lostWrites.Run)) //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("problems", c.problems.Run))      //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("TLS settings", c.tls.Run))       //nolint:contextcheck // same reason as above
	group.Add(lifecycle.Func("fitness", c.publishFitness))     //nolint:contextcheck // same reason as above
	if c.kubernetes != nil {
		group.Add(lifecycle.Func("kubernetes controller", c.kubernetes.Run)) //nolint:contextcheck // same reason as above
	}
	if c.kongWatcher != nil {
		group.Add(lifecycle.Func("watcher of Kong's tables", c.kongWatcher.Run)) //nolint:contextcheck // same reason as above
	}
	if c.s.Bool(watchSetting) {
		group.Add(lifecycle.Func("file watcher", c.watchStartupFile)) //nolint:contextcheck // same reason as above
	}
	for _, webhook := range c.webhooks {
		group.Add(webhook)
	}
	for i, l := range c.clusterListeners {
		last := i == len(c.clusterListeners)-1 // the last listener is stopped first
		group.Add(lifecycle.Actor{
			Name: "cluster listener", Execute: func() error { return c.rpc.Serve(l) }, //nolint:contextcheck // same reason as above
			Interrupt: func(ctx context.Context) {
				if last {
					c.rpc.Stop(ctx)
				}
			},
		})
	}
	statusAPI := c.admin.Status()
	if c.s.Bool("status_pprof") {
		statusAPI = procmetrics.WithProfiles(ctx, statusAPI)
	}
	for _, l := range c.statusListeners {
		server := &http.Server{Protocols: l.Protocols(), Handler: c.guards[settings.StatusServer].Handler(statusAPI), ReadHeaderTimeout: readHeaderTimeout}
		group.Add(lifecycle.HTTP("status listener", c.logs.Attach("status", server, nil), l))
	}
	for _, l := range c.managerListeners {
		server := &http.Server{Protocols: l.Protocols(), Handler: c.guards[settings.GUIServer].Handler(c.ui), ReadHeaderTimeout: readHeaderTimeout, IdleTimeout: 75 * time.Second}
		group.Add(lifecycle.HTTP("manager listener", c.logs.Attach("admin_gui", server, nil), l))
	}
	adminAPI := c.forwardOnStandby(c.admin, "")
	for _, l := range c.adminListeners {
		server := &http.Server{Protocols: l.Protocols(), Handler: c.guards[settings.AdminServer].Handler(adminAPI), ConnState: c.adminConnState, ReadHeaderTimeout: readHeaderTimeout, IdleTimeout: 75 * time.Second}
		server.RegisterOnShutdown(c.nodes.StopWaiting)
		server.RegisterOnShutdown(c.admin.StopLoads)
		group.Add(lifecycle.HTTP("admin listener", c.logs.Attach("admin", server, audit.PathMasker(c.kinds)), l))
	}
	if c.localListener != nil {
		server := &http.Server{Handler: c.forwardOnStandby(c.localHandler(), c.s.String("password")), ReadHeaderTimeout: readHeaderTimeout}
		server.RegisterOnShutdown(c.nodes.StopWaiting)
		server.RegisterOnShutdown(c.admin.StopLoads)
		group.Add(lifecycle.HTTP("local socket", server, c.localListener))
	}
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
