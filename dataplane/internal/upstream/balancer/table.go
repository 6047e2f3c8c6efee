package balancer

import (
	"net/netip"
	"slices"
	"sync"
	"time"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-gateway/sluice/shared/dial"
	"github.com/sluice-gateway/sluice/shared/process/resolver"
)

// pickTable is an immutable snapshot of the addresses that can be picked.
type pickTable struct {
	epoch uint64
	// until is when the table expires even if nothing changes, in Unix nanoseconds; 0 means never.
	// ramping is set while a slow start is in progress.
	until   int64
	ramping bool
	// all lists the addresses with a nonzero weight.
	// usable lists the addresses that can receive requests now.
	all, usable []*address
	// drained lists the addresses with a weight of 0 if the upstream has active checks. They are probed, so that their health
	// is known when they return.
	drained []*address
	// next has the addresses that a retry moves to once it has tried all of usable, or is nil. isFallback is set in
	// such a table.
	next       *pickTable
	isFallback bool
	// unresolved is set if a target's DNS name has not been resolved yet.
	unresolved bool
	// shortage is the error of a DNS lookup that failed because the node ran out of resources, such as
	// file descriptors.
	shortage error
	// noPeer is the error of a pick. It is set only if usable is empty.
	noPeer error
	// degraded is set if a target with a nonzero weight is unhealthy or does not resolve.
	degraded bool
	// total is the sum of the weights of the primary addresses.
	// available is the usable part of that sum. Their ratio is compared with the health threshold.
	total, available uint64

	wheel   []uint16 // round-robin order, as indexes into usable
	sums    []uint64 // cumulative weights of usable
	equal   bool     // all usable addresses have the same weight
	cookies map[string]*address
	scores  []rendezvousInput // for hashing; parallel to usable

	// byAddress and byTarget index all for sessions. They are built on first use. byTarget has one address of each target.
	byAddress map[string]*address
	byTarget  map[*Target]*address
	indexOnce sync.Once
}

// tracked yields the addresses whose state is in use.
func (l *pickTable) tracked(yield func(*address) bool) {
	for _, list := range [...][]*address{l.all, l.drained} {
		for _, a := range list {
			if !yield(a) {
				return
			}
		}
	}
}

// table returns the current pick table, rebuilding it if it is stale.
func (u *Upstream) table() *pickTable {
	l := u.current.Load()
	if l.epoch != u.group.epoch.Load() || (l.until != 0 && time.Now().UnixNano() >= l.until) {
		return u.rebuildPickTable()
	}
	return l
}

// rebuildPickTable builds and publishes a new pick table.
func (u *Upstream) rebuildPickTable() *pickTable {
	u.mu.Lock()
	defer u.mu.Unlock()

	l := &pickTable{epoch: u.group.epoch.Load()}
	now := time.Now()
	for _, t := range u.Targets {
		switch {
		case t.Weight > 0:
			u.updateAddresses(t, l, now)
			l.all = append(l.all, t.addresses...)
		case u.checks:
			u.updateAddresses(t, new(pickTable), now) // its DNS errors do not degrade the upstream
			l.drained = append(l.drained, t.addresses...)
		}
	}

	if len(l.all) > 0 && !l.unresolved {
		u.group.warm.Store(true)
	}

	u.selectUsable(l, now.UnixNano())
	if len(l.usable) == 0 {
		l.noPeer = u.noPeerError(u.whyUnusable(l, now.UnixNano()))
	}

	for t := l; t != nil; t = t.next {
		u.prepareAlgorithm(t)
	}
	u.current.Store(l)
	return l
}

// updateAddresses updates a target's addresses from DNS. Unchanged addresses keep their identity.
func (u *Upstream) updateAddresses(t *Target, l *pickTable, now time.Time) {
	if t.literal {
		if t.addresses == nil {
			at, _ := addrPort(t.Host, t.Port)
			t.addresses = []*address{u.newAddress(t, at, uint32(t.Weight), "", now)}
		}
		return
	}

	answer := u.group.b.o.Resolver.Peek(t.Host)
	switch {
	case answer == nil:
		l.unresolved = true
		return
	case dial.IsShortage(answer.Err):
		t.answer = nil
		t.addresses = nil
		t.dnsError = false
		l.unresolved = true
		l.shortage = answer.Err
		return
	case answer.Err != nil:
		// A target has no address while its name does not resolve.
		t.answer = answer
		t.addresses = nil
		t.dnsError = true
		l.degraded = true
		return
	case answer == t.answer:
		return
	}

	t.dnsError = false
	if answer.TTL == 0 && !answer.Until.IsZero() {
		if len(t.addresses) != 1 || !t.addresses[0].dynamic {
			a := u.newAddress(t, netip.AddrPort{}, uint32(t.Weight), "", now)
			a.dynamic = true
			a.port = t.Port
			t.addresses = []*address{a}
		}
		t.answer = answer
		return
	}

	if err := t.checkAnswer(answer); err != nil {
		t.answer = &resolver.Answer{Err: err, Until: now}
		t.addresses = nil
		t.dnsError = true
		l.degraded = true
		return
	}

	before := t.addresses
	t.answer = answer
	t.addresses = make([]*address, 0, len(answer.Records))
	for _, rec := range answer.Endpoints(t.Port).List {
		weight := uint32(t.Weight)
		if answer.Type == resolver.SRV {
			weight = uint32(rec.Weight) // SRV weights override the target's, as in Kong
		}

		at := netip.AddrPortFrom(rec.Addr, rec.Port)
		same := false
		for _, a := range before {
			if a.state.key.addr == at && a.weight == weight && a.name == rec.Target {
				t.addresses = append(t.addresses, a)
				same = true
				break
			}
		}
		if !same {
			t.addresses = append(t.addresses, u.newAddress(t, at, weight, rec.Target, now))
		}
	}
}

func (u *Upstream) newAddress(t *Target, addr netip.AddrPort, weight uint32, name string, now time.Time) *address {
	s := u.group.stateFor(stateKey{t.Entity.Target, addr}, t.marks, now)
	hash := t.Entity.Target
	if addr.IsValid() {
		hash = s.address
	}
	a := &address{state: s, text: s.address, host: t.Host, port: int(addr.Port()), weight: weight, target: t, hash: xxhash.Sum64String(hash), name: name}
	if name != "" && u.Entity.UseSRVName {
		a.host = name
	}
	return a
}

// preferenceTier is an address's preference level in a pick table.
type preferenceTier uint8

const (
	unusable preferenceTier = iota
	inZone
	otherZone
	failover // a failover target
)

// selectUsable chooses the usable addresses. It prefers targets in the node's zone while at least half
// of their weight is available, then all primary targets, then failover targets. The remaining tiers become
// the fallbacks of l.
func (u *Upstream) selectUsable(l *pickTable, now int64) {
	tiers := make([]preferenceTier, len(l.all))
	var count [failover + 1]int
	var zoneTotal, zoneUp uint64
	for i, a := range l.all {
		primary := !a.target.Entity.Failover
		weight := uint64(a.weight)
		usable := u.isAddressUsable(l, a, now)
		switch {
		case primary && a.target.inZone:
			zoneTotal += weight
			if usable {
				zoneUp += weight
				tiers[i] = inZone
			}
		case primary && usable:
			tiers[i] = otherZone
		case usable:
			tiers[i] = failover
		}

		if primary {
			l.total += weight
			if usable {
				l.available += weight
			}
		}
		count[tiers[i]]++
		l.degraded = l.degraded || !usable
	}

	from, to := inZone, otherZone
	switch limit := u.Entity.HealthChecks.Threshold; {
	case limit > 0 && l.total > 0 && float64(l.available)*100/float64(l.total) <= limit:
		from, to = failover, failover // below the threshold: the remaining targets would be overloaded
	case count[inZone] > 0 && zoneUp*2 >= zoneTotal:
		to = inZone
	case count[inZone]+count[otherZone] == 0:
		from, to = failover, failover
	}

	n := 0
	for c := from; c <= to; c++ {
		n += count[c]
	}
	if n == len(l.all) {
		l.usable = l.all
		return
	}

	l.usable = addressesIn(l.all, tiers, from, to)
	last := l
	for tier := to + 1; tier <= failover; tier++ {
		if count[tier] > 0 {
			last.next = &pickTable{usable: addressesIn(l.all, tiers, tier, tier), ramping: l.ramping, isFallback: true}
			last = last.next
		}
	}
}

// addressesIn returns the addresses of a range of tiers, in the order of the targets.
func addressesIn(all []*address, tiers []preferenceTier, from, to preferenceTier) (list []*address) {
	for i, a := range all {
		if tiers[i] >= from && tiers[i] <= to {
			list = append(list, a)
		}
	}
	return list
}

// isAddressUsable reports whether an address can receive requests. If the address is ejected or in slow start,
// it makes the table l expire no later than the end of that period.
func (u *Upstream) isAddressUsable(l *pickTable, a *address, now int64) bool {
	expireAt := func(at int64) {
		if l.until == 0 || at < l.until {
			l.until = at
		}
	}

	if a.state.down.Load() {
		return false
	}
	if until := a.state.ejected.Load(); until > now {
		expireAt(until)
		return false
	}

	if from := a.state.rampFrom.Load(); from != 0 && u.slowStart > 0 {
		if end := from + int64(u.slowStart); end > now {
			l.ramping = true
			expireAt(end)
		}
	}
	return true
}

// prepareAlgorithm fills in the parts of the table that the balancing algorithm needs.
func (u *Upstream) prepareAlgorithm(l *pickTable) {
	if len(l.usable) == 0 {
		return
	}

	l.equal = true
	for _, a := range l.usable {
		l.equal = l.equal && a.weight == l.usable[0].weight
	}

	switch u.algorithm {
	case stickySessions:
		l.cookies = u.stickyCookies(l.usable)
		fallthrough
	case roundRobin:
		if l.isFallback {
			return
		}
		l.wheel = buildRoundRobinWheel(l.usable)
	case hashing:
		l.scores = make([]rendezvousInput, len(l.usable))
		for i, a := range l.usable {
			l.scores[i] = rendezvousInput{a.hash, 1 / float64(a.weight)}
		}
		return
	case leastConnections, peakEWMA:
		if len(l.usable) <= maxFullScan {
			return
		}
	}

	if l.wheel == nil {
		sum := uint64(0)
		l.sums = make([]uint64, len(l.usable))
		for i, a := range l.usable {
			sum += uint64(a.weight)
			l.sums[i] = sum
		}
	}
}

// firstUntried returns the first of l and its fallbacks that has an untried address, or nil.
func (l *pickTable) firstUntried(skip *Skip) *pickTable {
	for l != nil && l.allTried(skip) {
		l = l.next
	}
	return l
}

// holding returns the one of l and its fallbacks that has an address, or else l.
func (l *pickTable) holding(a *address) *pickTable {
	for t := l; t != nil; t = t.next {
		if slices.Contains(t.usable, a) {
			return t
		}
	}
	return l
}

// allTried reports whether every usable address has been tried.
func (l *pickTable) allTried(skip *Skip) bool {
	for _, a := range l.usable {
		if !skip.has(a.state) {
			return false
		}
	}
	return true
}
