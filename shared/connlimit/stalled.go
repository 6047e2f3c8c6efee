package connlimit

import (
	"net/netip"
	"time"
)

const (
	// A connection is stalled if its request body has fallen stallTime behind a pace of one byte per
	// timePerByte. Only time spent waiting for the client counts.
	stallTime, timePerByte = time.Second, time.Second / (4 << 10)
	// stallScanPause is the minimum time between two searches for stalled connections.
	stallScanPause = 100 * time.Millisecond
)

// stalledSlots is the result of the last search for stalled connections.
type stalledSlots struct {
	client   netip.Addr
	slots    []*Slot
	nextScan time.Duration
}

// BeginBodyRead records that the connection waits for its request body, until EndBodyRead. Only the
// goroutine that reads may call them.
func (s *Slot) BeginBodyRead() {
	if s != nil {
		s.stallsAt.Store(int64(s.l.now() + stallTime - s.bodyDelay))
	}
}

// EndBodyRead records that n bytes of the body arrived.
func (s *Slot) EndBodyRead(n int) {
	if s != nil {
		delay := s.l.now() + stallTime - time.Duration(s.stallsAt.Swap(0))
		s.bodyDelay = min(max(delay-time.Duration(n)*timePerByte, 0), stallTime)
	}
}

func (s *Slot) isStalled(now time.Duration) bool {
	at := time.Duration(s.stallsAt.Load())
	return at != 0 && at <= now && s.state.Load() == -1
}

// clientKey returns the address that identifies a client. An IPv6 client is its /64.
func clientKey(addr netip.Addr) netip.Addr {
	addr = addr.Unmap()
	if addr.Is6() {
		return netip.PrefixFrom(addr, 64).Masked().Addr()
	}
	return addr
}

// EvictStalled evicts a stalled upload of the client that holds over half of the connections, unless
// that is newcomer. It reports whether it did.
func (l *Limiter) EvictStalled(newcomer netip.Addr) bool {
	if l == nil {
		return false
	}
	l.mu.Lock()
	victim := l.evictStalledLocked(clientKey(newcomer))
	l.mu.Unlock()
	if victim != nil {
		(*victim.evict.Load())()
	}
	return victim != nil
}

// evictStalledLocked removes a stalled connection of the client that holds over half of the
// connections, unless that is newcomer. The caller must call its evict function.
func (l *Limiter) evictStalledLocked(newcomer netip.Addr) *Slot {
	now := l.now()
	found := &l.stalled
	if now >= found.nextScan {
		*found = l.scanStalledLocked(now)
	}
	for len(found.slots) > 0 && found.client != newcomer && l.closing < l.maxClosing() {
		s := found.slots[0]
		found.slots = found.slots[1:]
		if !s.isStalled(now) {
			continue
		}
		if s.state.CompareAndSwap(-1, evicted) {
			l.removeLocked(s)
			l.closing++
			l.evicted++
			return s
		}
	}
	return nil
}

// scanStalledLocked finds the client with most connections by the Boyer-Moore majority vote, and lists its stalled
// connections. The list is limited to the number by which that client exceeds half of all connections.
func (l *Limiter) scanStalledLocked(now time.Duration) stalledSlots {
	found := stalledSlots{nextScan: now + max(stallScanPause, 4*time.Duration(len(l.slots))*scanPause)}
	votes := 0
	for _, s := range l.slots {
		if votes == 0 {
			found.client = s.client
		}
		if s.client == found.client {
			votes++
		} else {
			votes--
		}
	}

	excess := -len(l.slots) / 2
	for _, s := range l.slots {
		if s.client == found.client {
			excess++
			if s.isStalled(now) && s.evict.Load() != nil {
				found.slots = append(found.slots, s)
			}
		}
	}

	found.slots = found.slots[:min(len(found.slots), max(excess, 0))]
	return found
}
