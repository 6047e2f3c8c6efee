package loop

import (
	"hash/fnv"
	"slices"
	"strconv"
	"strings"

	"github.com/sluice-gateway/sluice/dataplane/internal/proxy/plan"
)

// hopID identifies something that a request can pass, usually a route.
type hopID uint32

const (
	hopRewrite hopID = iota // a call that was made before routing
	hopMirror               // any mirror
)

const (
	// MaxHops is how many of the most recent hops are kept.
	MaxHops = 32
	// maxHopText is the length of the longest entry in the header.
	maxHopText = len("ffffffff=255,")
)

// hopOf returns the ID of a route, or hopRewrite for nil. All nodes of a cluster agree on it. It covers the
// service's address, because different gateways in a chain may have equal route IDs.
func hopOf(route *plan.Route) hopID {
	if route == nil {
		return hopRewrite
	}
	h := fnv.New32a()
	_, _ = h.Write([]byte(route.Entity.ID))
	if s := route.Service; s != nil {
		_, _ = h.Write([]byte(s.Entity.Host))
		_, _ = h.Write([]byte{byte(s.Entity.Port >> 8), byte(s.Entity.Port)})
	}
	return hopID(h.Sum32())
}

// hopCounts is the content of X-Sluice-Hops, such as "9c41e07b=2,5d02aa18=1". The most recent hop is last.
type hopCounts []hopCount

type hopCount struct {
	id     hopID
	passes uint8
}

// parseHops appends the valid entries of a header value to hops.
func parseHops(hops hopCounts, value string) hopCounts {
	for entry := range strings.SplitSeq(value, ",") {
		name, count, _ := strings.Cut(strings.TrimSpace(entry), "=")
		id, idErr := strconv.ParseUint(name, 16, 32)
		passes, passesErr := strconv.ParseUint(count, 10, 7) // 7 bits, so that adding a pass cannot overflow a uint8
		if idErr != nil || passesErr != nil {
			continue
		}
		if len(hops) == MaxHops {
			hops = slices.Delete(hops, 0, 1)
		}
		hops = append(hops, hopCount{hopID(id), uint8(passes)})
	}
	return hops
}

func (hops hopCounts) passes(id hopID) (n uint8) {
	for _, hop := range hops {
		if hop.id == id {
			n = max(n, hop.passes)
		}
	}
	return n
}

// appendPassing appends the header value for a request that now passes ids, of which there is at least one.
func (hops hopCounts) appendPassing(b []byte, ids ...hopID) []byte {
	for _, hop := range hops {
		if !slices.Contains(ids, hop.id) {
			b = hop.appendTo(b)
		}
	}
	for _, id := range ids {
		b = hopCount{id, hops.passes(id) + 1}.appendTo(b)
	}
	return b[:len(b)-len(",")]
}

func (hop hopCount) appendTo(b []byte) []byte {
	b = append(strconv.AppendUint(b, uint64(hop.id), 16), '=')
	return append(strconv.AppendUint(b, uint64(hop.passes), 10), ',')
}
