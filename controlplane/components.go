package controlplane

import (
	"crypto/tls"
	"crypto/x509"
	"net"
	"net/http"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/controlplane/internal/access"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/audit"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/isolation"
	"github.com/sluice-gateway/sluice/controlplane/internal/access/login"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin"
	"github.com/sluice-gateway/sluice/controlplane/internal/admin/node"
	"github.com/sluice-gateway/sluice/controlplane/internal/commands/migrate/kongdb"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/batch"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/catalog"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/declarative"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/filters"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/hashmemo"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/history"
	"github.com/sluice-gateway/sluice/controlplane/internal/config/skew"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/alerts"
	"github.com/sluice-gateway/sluice/controlplane/internal/diagnosis/problems"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/cluster"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/handshake"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/hub"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/intake"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/lostwrites"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/nodelist"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/rpc"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/standing"
	"github.com/sluice-gateway/sluice/controlplane/internal/fleet/traffic"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes"
	"github.com/sluice-gateway/sluice/controlplane/internal/kubernetes/election"
	"github.com/sluice-gateway/sluice/controlplane/internal/rollout"
	"github.com/sluice-gateway/sluice/controlplane/internal/store"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/pgpool"
	"github.com/sluice-gateway/sluice/controlplane/internal/store/usage"
	"github.com/sluice-gateway/sluice/shared/cluster/clustertls"
	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/plugins"
	"github.com/sluice-gateway/sluice/shared/process/accesslog"
	"github.com/sluice-gateway/sluice/shared/process/lifecycle"
	"github.com/sluice-gateway/sluice/shared/process/listen"
	"github.com/sluice-gateway/sluice/shared/process/settings"
	"github.com/sluice-gateway/sluice/shared/process/tlssource"
)

// ControlPlane is a control plane instance. New does all initialization that can fail, and Run serves.
type ControlPlane struct {
	o   Options
	s   *settings.Settings
	log hclog.Logger

	id, hostname string
	closers      []func() error // in the order in which the resources were opened
	// failed makes Close remove a store that this control plane has created.
	failed  bool
	startup startupFileState

	store        store.Store
	writeStore   store.Store      // wraps store; all writes must go through it
	storeRecord  *standing.Record // nil with database = off, and in a command
	batches      *batch.Store
	guard        *rollout.Guard
	rollouts     *rollout.Manager
	skew         skew.Guard
	hashes       *hashmemo.Memo
	registry     *plugins.Registry // the enabled plugins, and those that the store defines
	kinds        *entity.Kinds
	catalog      *catalog.Catalog
	declarative  *declarative.Service
	revisions    *history.History
	collisions   *isolation.Scanner
	problems     *problems.Checker
	alerts       *alerts.Notifier // nil without alert_webhook_url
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

	cluster       *cluster.Cluster
	coordination  coordination
	usageFailures usage.Failures
	pool          *pgpool.Pool // the store's connections; nil without PostgreSQL
	// ignoredStoreOptions describes the options of store_url that have no effect.
	ignoredStoreOptions []string
	kongWatcher         *kongdb.Watcher // nil without use_kong_database
	// installed has the enabled plugins as they were loaded at the start.
	installed *plugins.Registry

	adminListeners, statusListeners, managerListeners []listen.HTTP
	clusterListeners                                  []net.Listener
	localListener                                     net.Listener // Unix socket for CLI commands; nil if it could not be opened
	guards                                            serverGuards
	certificates                                      atomic.Pointer[[]tls.Certificate] // for listeners with the ssl flag

	tls          *tlssource.Set
	roots        *x509.CertPool                      // of lua_ssl_trusted_certificate at the start
	identity     atomic.Pointer[clustertls.Identity] // of cluster_listen
	directives   atomic.Pointer[settings.Settings]   // the source of the nginx directives; a reload replaces it
	expiredNodes tlssource.Refusals
	handshakes   handshake.Failures

	pluginCheck pluginCheck

	// wrapStore, if set, lets a test observe every use of the store.
	wrapStore func(store.Store) store.Store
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
