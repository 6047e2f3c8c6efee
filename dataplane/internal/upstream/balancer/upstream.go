package balancer

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
	"github.com/sluice-gateway/sluice/shared/process/resolver"
)

// Upstream is an immutable view of an upstream entity and its targets.
type Upstream struct {
	Entity  *entity.Upstream
	Targets []*Target
	// Client is the certificate presented to targets that request one, or nil.
	Client *ClientCertificate

	group     *sharedUpstreamState
	services  []ServiceTLS
	algorithm algorithm
	passive   bool // passive checks or outlier detection are enabled
	checks    bool // active checks are enabled
	slowStart time.Duration
	prober    *prober // nil without checks
	watches   []*resolver.Watch
	// suffixedCookie names the sticky-session cookie of a client whose configured one belongs to another upstream.
	suffixedCookie string

	current atomic.Pointer[pickTable]
	mu      sync.Mutex // serializes rebuilds of the table

	// byName indexes Targets for sessions. It is built on first use.
	byName    map[string]*Target
	indexOnce sync.Once
}

// Target is one target of an Upstream.
type Target struct {
	Entity *entity.Target
	Host   string
	Port   int
	Weight int

	literal bool // Host is an IP
	inZone  bool
	marks   []*entity.TargetMark
	// addresses holds the addresses derived from the DNS answer. Upstream.mu guards these three fields.
	answer    *resolver.Answer
	addresses []*address
	dnsError  bool
}

// address is one resolved endpoint of a target.
type address struct {
	state *addressState
	// text is ip:port, and host is the name that it came from. Both are copied into Peer.
	text, host string
	port       int
	weight     uint32
	// dynamic is set if the name is resolved per request because its DNS TTL is 0. One addressState
	// then covers the whole target.
	dynamic bool
	target  *Target
	hash    uint64
	// name is the SRV record's target, or "" for other records.
	name string
}

// Upstream creates an immutable view of an upstream and its targets. marks are the targets' manual
// health marks. client is the upstream's own certificate, or nil. services are those whose host is the upstream.
func (b *Balancer) Upstream(
	u *entity.Upstream, targets []*entity.Target, marks []*entity.TargetMark, client *ClientCertificate, services ...ServiceTLS,
) *Upstream {
	view := &Upstream{
		Entity:    u,
		Client:    client,
		services:  services,
		algorithm: algorithmOf(u),
		passive:   hasPassiveChecks(u) || u.OutlierDetection != nil,
		checks:    hasActiveChecks(u),
		slowStart: secondsToDuration(u.SlowStart),
	}

	// Sort oldest first, so that the order is the same in every plan and on every node.
	targets = slices.Clone(targets)
	slices.SortStableFunc(targets, func(a, c *entity.Target) int {
		return cmp.Or(cmp.Compare(a.CreatedAt, c.CreatedAt), strings.Compare(a.Target, c.Target))
	})

	byTarget := map[string][]*entity.TargetMark{}
	for _, m := range marks {
		id := entity.RefID(m.Target)
		byTarget[id] = append(byTarget[id], m)
	}
	for _, e := range targets {
		host, port := SplitTarget(e.Target)
		t := &Target{Entity: e, Host: host, Port: port, Weight: e.Weight, marks: byTarget[e.ID], inZone: b.inZone(u, e)}
		slices.SortFunc(t.marks, func(a, b *entity.TargetMark) int { return cmp.Compare(a.At, b.At) })
		_, t.literal = addrPort(host, port)
		view.Targets = append(view.Targets, t)
	}

	if view.algorithm == stickySessions {
		view.suffixedCookie = suffixedCookieName(u)
		b.cookieUsers.add(u, 1)
	}
	if view.checks {
		view.prober = newProber(view, &b.o)
	}
	for added := false; !added; { // retry if the group is being swept concurrently
		view.group = b.sharedStateFor(u.ID)
		added = view.group.add(view)
	}
	for _, t := range view.Targets {
		if !t.literal && (t.Weight > 0 || view.checks) {
			view.watches = append(view.watches, b.o.Resolver.Watch(t.Host, func(*resolver.Answer) { view.onDNSChange(t) }))
		}
	}

	view.rebuildPickTable()
	view.configureGroup()
	view.group.invalidate()
	if view.checks {
		b.checker.register(view)
	}
	return view
}

// onDNSChange handles a new DNS answer for a target's name.
func (u *Upstream) onDNSChange(*Target) {
	u.group.invalidate()
	if !u.checks {
		return
	}

	u.rebuildPickTable()
	if u.group.config.Load() == u { // a deploy may give a drained target a new address
		u.noteDrains()
	}
	u.group.b.checker.register(u)
}

// Drop releases a view that no plan refers to. Requests in flight may still use it.
func (b *Balancer) Drop(view *Upstream) {
	for _, w := range view.watches {
		w.Stop()
	}
	if view.algorithm == stickySessions {
		b.cookieUsers.add(view.Entity, -1)
	}
	view.group.remove(view)
	if newest := view.group.newestVersion(); newest != nil {
		newest.configureGroup()
		view.group.invalidate()
	}
	if view.prober != nil {
		view.prober.stop()
	}
}

// inZone reports whether a target has a tag that matches the node's zone label.
func (b *Balancer) inZone(u *entity.Upstream, t *entity.Target) bool {
	if u.ZoneLabel == "" {
		return false
	}
	value, ok := b.o.Labels[u.ZoneLabel]
	return ok && slices.Contains(t.Tags, u.ZoneLabel+":"+value)
}

func secondsToDuration(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// Pick chooses a peer. Once the preferred addresses have been tried, it moves to other zones, then to the failover
// targets, and then starts over. As in Kong, the latency algorithm fails instead if there are 2 to 16 preferred
// addresses, unless the exchange has its own retry policy.
func (u *Upstream) Pick(ctx context.Context, x *pdk.Exchange, skip *Skip) (Peer, error) {
	l := u.table()
	if len(l.usable) == 0 && l.unresolved {
		l = u.resolveTargets(ctx)
	}
	if len(l.usable) == 0 {
		return Peer{}, cmp.Or(l.shortage, l.noPeer)
	}
	if skip.pending != nil && l.next != nil {
		return u.pickHedge(ctx, l, x, skip)
	}

	if skip.n > 0 {
		several := len(l.usable) > 1 && skip.n > 1 // SRV records can share an address
		isSmall := len(l.usable) <= len(skip.tried)
		switch untried := l.firstUntried(skip); {
		case untried != nil:
			l = untried
		case u.algorithm == peakEWMA && several && isSmall && x.Retry == nil:
			return Peer{}, u.noPeerError("every target was tried")
		default:
			*skip = Skip{}
		}
	}

	return u.peerAt(ctx, l, u.chooseAddress(l, x, skip))
}

// pickHedge chooses a peer for a hedged attempt. It stays in the tier of the pending attempt, because a slow
// response is no reason to move to a fallback.
func (u *Upstream) pickHedge(ctx context.Context, l *pickTable, x *pdk.Exchange, skip *Skip) (Peer, error) {
	l = l.holding(skip.pending)
	if l.allTried(skip) {
		skip = new(Skip)
	}
	return u.peerAt(ctx, l, u.chooseAddress(l, x, skip))
}

func (u *Upstream) peerAt(ctx context.Context, l *pickTable, a *address) (Peer, error) {
	if a.dynamic {
		return u.resolvePeer(ctx, a, l.next != nil || l.isFallback)
	}
	return Peer{Address: a.text, Host: a.host, Port: a.port, view: u, addr: a}, nil
}

// Usable reports whether the upstream has a healthy target, or one that is not resolved yet.
func (u *Upstream) Usable() bool {
	l := u.table()
	return len(l.usable) > 0 || l.unresolved
}

// Unavailable returns the error that Pick would return now for lack of a usable target, or nil. It does
// not wait for DNS.
func (u *Upstream) Unavailable() error {
	if l := u.table(); !l.unresolved {
		return l.noPeer
	}
	return nil
}

// AwaitNames waits for the first DNS lookups of the targets, or until ctx is done. Before those, a
// target has no address and its health is meaningless.
func (u *Upstream) AwaitNames(ctx context.Context) {
	if u.table().unresolved {
		u.resolveTargets(ctx)
	}
}

// resolveTargets looks up the targets' DNS names and rebuilds the table.
func (u *Upstream) resolveTargets(ctx context.Context) *pickTable {
	for _, t := range u.Targets {
		if !t.literal && t.Weight > 0 {
			// The error is ignored here; rebuild reads it from the resolver's cache.
			_, _ = u.group.b.o.Resolver.Lookup(ctx, t.Host)
		}
	}
	return u.rebuildPickTable()
}

// resolvePeer returns a peer for an address whose name is resolved per request.
func (u *Upstream) resolvePeer(ctx context.Context, a *address, hasFallback bool) (Peer, error) {
	answer, err := u.group.b.o.Resolver.Lookup(ctx, a.target.Host)
	if err != nil {
		u.group.invalidate()
		return Peer{}, resolveError(a.target.Host, err)
	}
	if err := a.target.checkAnswer(answer); err != nil {
		return Peer{}, u.noPeerError(a.target.Host + ": " + err.Error())
	}

	endpoints := answer.Endpoints(a.target.Port)
	to := endpoints.Next()
	host := a.target.Host
	if to.Target != "" && u.Entity.UseSRVName {
		host = to.Target
	}

	peer := Peer{Address: to.Address, Host: host, Port: int(to.Port), view: u, addr: a}
	if hasFallback {
		peer.records = int32(len(endpoints.List))
	}
	return peer, nil
}

// SplitTarget splits host:port; the port is 8000 when there is none.
func SplitTarget(s string) (host string, port int) {
	host = s
	if i := strings.LastIndexByte(s, ':'); i >= 0 && !strings.HasSuffix(s, "]") {
		if p, err := strconv.Atoi(s[i+1:]); err == nil {
			return s[:i], p
		}
	}
	return host, 8000
}
