package balancer

import (
	"math"
	"math/bits"
	"net/netip"
	"slices"
	"strings"
	"uuid"

	"github.com/cespare/xxhash/v2"

	"github.com/sluice-gateway/sluice/shared/pdk"
)

// pickByRendezvousHash implements weighted rendezvous (highest random weight) hashing: it returns the untried
// address with the best score for key. A score depends only on the key and the address, so when
// addresses or weights change, keys move only from addresses that lost share to those that gained it. A
// pick is O(n); a hash ring would need hundreds of points per address to spread keys as evenly.
func pickByRendezvousHash(l *pickTable, key uint64, skip *Skip) *address {
	best := -1
	if l.equal {
		top := uint64(0)
		for i := range l.scores {
			s := murmurFinalize(key ^ l.scores[i].hash)
			isBetter := best < 0 || s > top
			if isBetter && (skip.n == 0 || !skip.has(l.usable[i].state)) {
				best = i
				top = s
			}
		}
	} else {
		lowest := math.Inf(1)
		for i := range l.scores {
			// An exponentially distributed draw whose rate is the weight.
			s := negLog2(murmurFinalize(key^l.scores[i].hash)) * l.scores[i].inverseWeight
			if s < lowest && (skip.n == 0 || !skip.has(l.usable[i].state)) {
				best = i
				lowest = s
			}
		}
	}

	if best < 0 {
		return l.usable[0] // unreachable: the caller guarantees an untried address
	}
	return l.usable[best]
}

// rendezvousInput holds an address's inputs to rendezvous hashing: its hash and the reciprocal of its weight.
type rendezvousInput struct {
	hash          uint64
	inverseWeight float64
}

// log2Segments is a piecewise linear approximation of log2 on [1, 2). Each segment stores the value of
// 1-log2(x) at its start, and the slope of log2.
var log2Segments = func() (out [256]struct{ at, slope float64 }) {
	for i := range out {
		low, high := math.Log2(1+float64(i)/256), math.Log2(1+float64(i+1)/256)
		out[i].at = 1 - low
		out[i].slope = (high - low) * 256
	}
	return out
}()

// negLog2 returns -log2(v / 2^64), to within 3e-6. It is several times faster than math.Log.
func negLog2(v uint64) float64 {
	v |= 1
	zeros := bits.LeadingZeros64(v)
	v <<= zeros + 1 // drop the leading one
	line := &log2Segments[v>>56]
	return float64(zeros) + line.at - float64(v<<8>>11)*(1.0/(1<<61))*line.slope
}

// murmurFinalize is the MurmurHash3 64-bit finalizer.
func murmurFinalize(v uint64) uint64 {
	v ^= v >> 33
	v *= 0xff51afd7ed558ccd
	v ^= v >> 33
	v *= 0xc4ceb9fe1a85ec53
	return v ^ v>>33
}

// hashKey returns the hash of a request. As in Kong, requests that have neither the hash_on value nor
// the hash_fallback value all go to the same target.
func (u *Upstream) hashKey(x *pdk.Exchange) uint64 {
	in := u.hashInput(x)
	if in.ip.IsValid() {
		b := in.ip.As16()
		return xxhash.Sum64(b[:])
	}
	return xxhash.Sum64String(in.text)
}

// HashValue returns the value by which a request is hashed, or "" for none.
func (u *Upstream) HashValue(x *pdk.Exchange) string {
	if u.algorithm != hashing {
		return ""
	}
	in := u.hashInput(x)
	if in.ip.IsValid() {
		return in.ip.String()
	}
	return in.text
}

// hashInput is the value of a request's property: a text or an address.
type hashInput struct {
	text string
	ip   netip.Addr
}

func (u *Upstream) hashInput(x *pdk.Exchange) hashInput {
	e := u.Entity
	in, ok := u.readProperty(x, e.HashOn, e.HashOnHeader, e.HashOnQueryArg, e.HashOnURICapture)
	if !ok {
		in, _ = u.readProperty(x, e.HashFallback, e.HashFallbackHeader, e.HashFallbackQueryArg, e.HashFallbackURICapture)
	}
	return in
}

// readProperty returns one property of a request, and reports whether it is present.
func (u *Upstream) readProperty(x *pdk.Exchange, property, header, arg, capture string) (in hashInput, present bool) {
	switch property {
	case "consumer":
		in.text = x.AffinityKey()
	case "ip":
		return hashInput{ip: x.Request.Client.Addr().Unmap()}, x.Request.Client.IsValid()
	case "header":
		in.text, present = joinedHeader(x.HeaderWith(header), header)
	case "path":
		return hashInput{text: pdk.Unescape(&x.Text, x.Request.Path)}, true // unescaped, so that equivalent paths hash alike
	case "query_arg":
		in.text, present = joinedArgument(x.Request.RawQuery, arg)
	case "uri_capture":
		if i, ok := parseIndex(capture); !ok {
			in.text = x.Captures.ByName(capture)
		} else if i < len(x.Captures.Values) {
			in.text = x.Captures.Values[i]
		}
	case "cookie":
		in.text = u.hashCookie(x)
	}

	return in, present || in.text != ""
}

// parseIndex parses a short decimal number. Unlike strconv.Atoi, it does not allocate on failure.
func parseIndex(s string) (n int, ok bool) {
	for i := range len(s) {
		if s[i] < '0' || s[i] > '9' {
			return 0, false
		}
		n = 10*n + int(s[i]-'0')
	}
	return n, s != "" && len(s) < 10
}

// joinedHeader joins the values of a header. It allocates only if there are several.
func joinedHeader(h *pdk.Header, name string) (string, bool) {
	values := make([]string, 0, 4)
	fields := h.Fields()
	for i := range fields {
		if pdk.EqualFold(fields[i].Name, name) {
			values = append(values, fields[i].Value)
		}
	}
	return strings.Join(values, ", "), len(values) > 0
}

// joinedArgument joins the values of a query argument. The order of repeated values does not matter.
func joinedArgument(query, name string) (string, bool) {
	values := make([]string, 0, 4)
	for arg, rest, more := pdk.NextArg(query); more; arg, rest, more = pdk.NextArg(rest) {
		if !pdk.EscapedEqual(arg.Name, name) {
			continue
		}
		if !arg.HasValue {
			arg.Value = "true" // as in Kong
		}
		values = append(values, arg.Value)
	}
	slices.Sort(values)
	return strings.Join(values, ","), len(values) > 0
}

// hashCookie returns the hash cookie's value. If the request has none, it issues one.
func (u *Upstream) hashCookie(x *pdk.Exchange) string {
	name := u.Entity.HashOnCookie
	if v := cookieOf(&x.Request.Header, name); v != "" {
		return v
	}
	if x.HashCookie == "" {
		x.HashCookie = uuid.New().String()
		x.HashCookieLine = name + "=" + x.HashCookie + "; Path=" + u.Entity.HashOnCookiePath + "; Same-Site=Lax; HttpOnly"
	}
	return x.HashCookie
}

// cookieOf returns the value of a request's cookie, "" for none.
func cookieOf(h *pdk.Header, name string) string {
	return findCookie(h, name, func(value string) bool { return value != "" })
}

// findCookie returns the first accepted value of a cookie, or "".
func findCookie(h *pdk.Header, name string, accept func(value string) bool) string {
	fields := h.Fields()
	for i := range fields {
		if !pdk.EqualFold(fields[i].Name, "Cookie") {
			continue
		}
		for pair := range strings.SplitSeq(fields[i].Value, ";") {
			if k, v, ok := strings.Cut(strings.TrimSpace(pair), "="); ok && k == name && accept(v) {
				return v
			}
		}
	}
	return ""
}
