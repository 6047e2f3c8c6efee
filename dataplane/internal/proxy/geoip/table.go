package geoip

import (
	"encoding/binary"
	"math"
	"net/netip"
	"sort"
)

// mixed marks a /24 network whose addresses must be searched for, because their countries differ or have high numbers.
const mixed = math.MaxUint8

// table holds the countries of one version of the file, as sorted ranges. The file's own search tree would cost a
// request several times as many cache misses, and a City database much more memory.
type table struct {
	// v4 and v6 are in ascending order, and neighbors have different countries.
	v4, v6 []span
	// index holds the country of each /24 network, or mixed, as in DIR-24-8. It takes 16 MiB, and one cache miss.
	index []uint8
	// codes holds the countries by their numbers. The first is "".
	codes []string
}

// span is a range of addresses that lasts until the next starts.
type span struct {
	high, low uint64
	country   uint16
}

// spanAt returns a span that starts at an address.
func spanAt(address netip.Addr) span {
	b := address.As16()
	return span{high: binary.BigEndian.Uint64(b[:8]), low: binary.BigEndian.Uint64(b[8:])}
}

// block returns the number of the /24 network in which an IPv4 span starts.
func (s span) block() int { return int(uint32(s.low) >> 8) }

// add starts a span after all others of its family.
func (t *table) add(start netip.Addr, country uint16) {
	spans := &t.v6
	if start.Is4() {
		spans = &t.v4
	}
	if n := len(*spans); n > 0 && (*spans)[n-1].country == country {
		return
	}

	s := spanAt(start)
	s.country = country
	*spans = append(*spans, s)
}

// buildIndex finishes the table, which is immutable afterwards.
func (t *table) buildIndex() {
	t.index = make([]uint8, 1<<24)
	for i, s := range t.v4 {
		end := len(t.index)
		if i+1 < len(t.v4) {
			end = t.v4[i+1].block()
		}
		for block := s.block(); block < end && s.country != 0; block++ {
			t.index[block] = uint8(min(s.country, mixed))
		}

		if startsInside := uint8(s.low) != 0; startsInside {
			t.index[s.block()] = mixed
		}
	}
}

// Files repeat their IPv4 networks in these ranges, which the table omits. A Teredo address has a relay's there.
var (
	sixToFour = netip.MustParsePrefix("2002::/16")
	teredo    = netip.MustParsePrefix("2001::/32")
)

// country returns "" for a private or unknown address.
func (t *table) country(address netip.Addr) string {
	address = address.Unmap()
	if sixToFour.Contains(address) {
		b := address.As16()
		address = netip.AddrFrom4([4]byte(b[2:6]))
	}
	if !address.IsValid() || address.IsPrivate() || teredo.Contains(address) {
		return ""
	}

	key := spanAt(address)
	spans := t.v6
	if address.Is4() {
		if country := t.index[key.block()]; country != mixed {
			return t.codes[country]
		}
		spans = t.v4
	}

	next := sort.Search(len(spans), func(i int) bool {
		s := &spans[i]
		return s.high > key.high || (s.high == key.high && s.low > key.low)
	})
	if next == 0 {
		return ""
	}
	return t.codes[spans[next-1].country]
}
