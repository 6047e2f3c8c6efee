package balancer

import (
	"math/bits"
	"math/rand/v2"
	"time"

	"github.com/sluice-gateway/sluice/shared/entity"
	"github.com/sluice-gateway/sluice/shared/pdk"
)

// algorithm is an upstream's load-balancing algorithm.
type algorithm uint8

const (
	roundRobin algorithm = iota + 1
	hashing
	leastConnections
	peakEWMA
	stickySessions
)

func algorithmOf(u *entity.Upstream) algorithm {
	switch u.Algorithm {
	case "least-connections":
		return leastConnections
	case "latency":
		return peakEWMA
	case "consistent-hashing":
		return hashing
	case "sticky-sessions":
		return stickySessions
	default:
		return roundRobin
	}
}

// chooseAddress picks a usable address. At least one must be untried.
func (u *Upstream) chooseAddress(l *pickTable, x *pdk.Exchange, skip *Skip) *address {
	if len(l.usable) == 1 && u.algorithm != stickySessions && u.algorithm != hashing {
		return l.usable[0]
	}

	switch u.algorithm {
	case hashing:
		return pickByRendezvousHash(l, u.hashKey(x), skip)
	case stickySessions:
		if a := u.stickyAddress(l, x, skip); a != nil {
			return a
		}
		a := u.nextRoundRobin(l, skip)
		u.setStickyCookie(l, x, a)
		return a
	case leastConnections:
		return u.pickLeastCost(l, x, skip, connectionCost)
	case peakEWMA:
		return u.pickLeastCost(l, x, skip, latencyCost)
	}

	return u.nextRoundRobin(l, skip)
}

// maxWheelSize limits the precomputed round-robin sequence (the wheel) to this many slots per address. If
// the weights need more, picks use golden-ratio sampling, which follows the weights closely but not
// exactly.
const maxWheelSize = 128

// buildRoundRobinWheel builds a weighted round-robin wheel, in which each address has evenly spaced slots in
// proportion to its weight. It returns nil if the wheel would be too large.
func buildRoundRobinWheel(list []*address) []uint16 {
	divisor := uint64(0)
	sum := uint64(0)
	for _, a := range list {
		divisor = gcd(divisor, uint64(a.weight))
		sum += uint64(a.weight)
	}

	slots := sum / divisor
	if slots > uint64(len(list)*maxWheelSize) || len(list) > 1<<16 {
		return nil
	}

	// Each slot goes to the address that has so far received the fewest slots relative to its weight.
	wheel := make([]uint16, slots)
	if slots == uint64(len(list)) {
		for i := range wheel {
			wheel[i] = uint16(i)
		}
		return wheel
	}

	order := newWheelScheduler(list, divisor)
	for i := range wheel {
		wheel[i] = order.next()
	}
	return wheel
}

func gcd(a, b uint64) uint64 {
	for b != 0 {
		a, b = b, a%b
	}
	return a
}

// nextRoundRobin returns the next address by weighted round robin.
func (u *Upstream) nextRoundRobin(l *pickTable, skip *Skip) *address {
	if l.isFallback {
		// The request's earlier tries also advance the cursor, so the cursor could select the same fallback address every time.
		return u.drawUntried(l, skip, time.Now().UnixNano())
	}

	at := u.group.cursor.Add(1) - 1
	a := l.nthAddress(at)
	if skip.n == 0 && !l.ramping {
		return a
	}

	now := int64(0)
	if l.ramping {
		now = time.Now().UnixNano()
	}

	for range 2 * len(l.usable) {
		if !skip.has(a.state) && (now == 0 || rand.Float64() < a.state.slowStartFactor(now, u.slowStart)) {
			return a
		}
		at = u.group.cursor.Add(1) - 1
		a = l.nthAddress(at)
	}
	return u.drawUntried(l, skip, now)
}

// drawUntried implements weighted reservoir sampling: it draws an untried address by its current weight.
func (u *Upstream) drawUntried(l *pickTable, skip *Skip, now int64) *address {
	var drawn *address
	total := 0.0
	for _, a := range l.usable {
		if skip.has(a.state) {
			continue
		}
		weight := float64(a.weight)
		if l.ramping {
			weight *= a.state.slowStartFactor(now, u.slowStart)
		}
		total += weight
		if rand.Float64()*total <= weight {
			drawn = a
		}
	}
	return drawn
}

// goldenRatio64 is 2^64 divided by the golden ratio. Its multiples form a low-discrepancy sequence: any number
// of them covers the range evenly.
const goldenRatio64 = 0x9e3779b97f4a7c15

// nthAddress returns the address of the n-th round-robin pick.
func (l *pickTable) nthAddress(n uint64) *address {
	if l.wheel != nil {
		return l.usable[l.wheel[n%uint64(len(l.wheel))]]
	}
	return l.addressByWeight(n * goldenRatio64)
}

// addressByWeight maps a point in the uint64 range to an address, in proportion to the weights.
func (l *pickTable) addressByWeight(point uint64) *address {
	hi, _ := bits.Mul64(point, l.sums[len(l.sums)-1])
	low, high := 0, len(l.sums)-1
	for low < high {
		if mid := (low + high) / 2; l.sums[mid] > hi {
			high = mid
		} else {
			low = mid + 1
		}
	}
	return l.usable[low]
}
