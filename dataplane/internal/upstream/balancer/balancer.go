// Package balancer selects the upstream address for a request. It implements the load-balancing
// algorithms, health checks, outlier detection, manual health marks and concurrency limits. Per-address
// state is keyed by identity and outlives plans. It does not open connections for requests, decide on
// retries or resolve DNS names.
//
// An Upstream is an immutable view of an upstream entity and its targets, created with a plan. All
// views of one entity share a group, which holds the state of each address. A view picks from an
// immutable pickTable. Every change in health, DNS or ejections increments the group's epoch, and the
// next pick rebuilds the table. A normal pick therefore checks no health, takes no lock and does not
// allocate.
package balancer

import (
	"crypto/x509"
	"errors"
	"net/netip"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"github.com/hashicorp/go-hclog"

	"github.com/sluice-gateway/sluice/shared/base/percpu"
	"github.com/sluice-gateway/sluice/shared/process/resolver"
)

// Errors returned when no peer is available.
var (
	// ErrNoPeer means that no target of the upstream is usable.
	ErrNoPeer = errors.New("failure to get a peer from the ring-balancer")
	// ErrResolve means that a name that is resolved per request has no address.
	ErrResolve = errors.New("name resolution failed")
)

// Options configures a Balancer.
type Options struct {
	// Resolver resolves DNS names. The caller must close it. If it is nil, the Balancer creates one
	// from the system settings.
	Resolver *resolver.Resolver
	// Labels are the node's labels, matched against an upstream's zone_label.
	Labels map[string]string
	// TrustedRoots returns the current CAs for the active checks of an upstream without a TLS service.
	// Nil, or a nil pool, means the system CAs.
	TrustedRoots func() *x509.CertPool
	// ClientCertificate is presented by health checks if the upstream has none. It may be nil.
	ClientCertificate *ClientCertificate
	// Logger may be nil, which disables logging.
	Logger hclog.Logger
}

// Balancer owns the load-balancing state that outlives plans. It is safe for concurrent use.
type Balancer struct {
	o            Options
	log          hclog.Logger
	checker      *healthChecker
	ownsResolver bool // set if Close must also close the resolver
	cookies      atomic.Pointer[string]
	cookieUsers  cookieUsers

	mu     sync.Mutex
	groups map[string]*sharedUpstreamState // by upstream id
}

// New returns a Balancer. Call Close to stop its background work.
func New(o Options) *Balancer {
	if o.Logger == nil {
		o.Logger = hclog.NewNullLogger()
	}
	own := o.Resolver == nil
	if own {
		o.Resolver = systemResolver(o.Logger)
	}
	b := &Balancer{o: o, log: o.Logger, ownsResolver: own, groups: map[string]*sharedUpstreamState{}}
	b.cookieUsers.views = map[cookieKey]map[string]int{}
	b.checker = newHealthChecker(b)
	return b
}

// Close stops the health checks and waits for them.
func (b *Balancer) Close() {
	b.checker.close()
	if b.ownsResolver {
		b.o.Resolver.Close()
	}
}

// SignCookies sets the default key for signing sticky-session cookies. It must be the same on all nodes
// of a cluster, and be set before views are created.
func (b *Balancer) SignCookies(secret string) { b.cookies.Store(&secret) }

func systemResolver(log hclog.Logger) *resolver.Resolver {
	o := resolver.Options{Hosts: "/etc/hosts", Logger: log}
	r, err := resolver.New(o)
	if err != nil {
		log.Warn("cannot determine the DNS servers", "error", err)
		o.ResolvConf = os.DevNull
		if r, err = resolver.New(o); err != nil {
			panic(err) // unreachable: reading an empty file cannot fail
		}
	}
	return r
}

// stateRetention is how long the state of an unused address is kept. A target that is added again
// within that time keeps its health.
const stateRetention = 5 * time.Minute

// sharedStateFor returns the shared state of an upstream, creating it if necessary.
func (b *Balancer) sharedStateFor(id string) *sharedUpstreamState {
	b.mu.Lock()
	defer b.mu.Unlock()
	g := b.groups[id]
	if g == nil {
		g = &sharedUpstreamState{b: b, id: id, states: map[stateKey]*addressState{}}
		b.groups[id] = g
	}
	return g
}

// deleteUnusedState deletes the state of addresses and upstreams that have been unused for stateRetention.
func (b *Balancer) deleteUnusedState(now time.Time) {
	b.mu.Lock()
	all := make([]*sharedUpstreamState, 0, len(b.groups))
	for _, g := range b.groups {
		all = append(all, g)
	}
	b.mu.Unlock()

	var pacer percpu.Pacer
	for _, g := range all {
		pacer.Pause()
		if !g.sweep(now) {
			continue
		}
		b.mu.Lock()
		g.mu.Lock()
		if len(g.views) == 0 && len(g.states) == 0 && b.groups[g.id] == g {
			delete(b.groups, g.id)
			g.removed = true
		}
		g.mu.Unlock()
		b.mu.Unlock()
	}
}

// stateKey identifies an address: the target as configured, and its resolved IP and port.
type stateKey struct {
	target string
	addr   netip.AddrPort
}
